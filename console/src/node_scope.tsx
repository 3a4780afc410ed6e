import type { ComponentChildren as Children } from "preact";
import { useGet } from "./api";
import type { PageProps } from "./model";
import { Await, Choice, Search } from "./widgets";

/** A page asks at most so many nodes at once. In a larger cluster it shows one at a time. */
export const NODES_ASKED_MAX = 100;

interface Props extends PageProps {
  page: string;
  /** Further fields of the form. */
  fields?: Children;
  children: (nodes: string[]) => Children;
}

/** For what each node knows only of itself: a choice of one node or all, and the content for those. */
export function NodeScope({ page, session, query, fields, children }: Props) {
  return (
    <Await of={useGet<{ nodes: { name: string }[] }>("/nodes")}>
      {({ nodes }) => {
        const names = nodes.map(({ name }) => name);
        const small = names.length <= NODES_ASKED_MAX;
        const chosen = query.node || (small ? "" : session.node);
        return (
          <>
            <Search page={page}>
              <Choice label="Node" value={chosen} options={small ? ["", ...names] : names} />
              {fields}
            </Search>
            {children(chosen ? [chosen] : names)}
          </>
        );
      }}
    </Await>
  );
}
