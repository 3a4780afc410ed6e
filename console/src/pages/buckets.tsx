import { url, useGet } from "../api";
import { bytes, time } from "../format";
import type { PageProps } from "../model";
import { Await, Card, Input, Search, Table, href } from "../widgets";

interface Listing {
  objects: { key: string; size: number; modified_ms: number }[];
  prefixes: string[];
  next: string | null;
}

function Objects({ bucket, prefix, after }: { bucket: string; prefix: string; after: string }) {
  return (
    <Card title={`s3://${bucket}/${prefix}`}>
      <Await of={useGet<Listing>(url`/buckets/${bucket}?prefix=${prefix}&after=${after}`)}>
        {({ objects, prefixes, next }) => (
          <>
            <Table
              columns={["Key", "Size", "Modified"]}
              rows={[
                ...prefixes.map((folder) => [<a href={href("buckets", { bucket, prefix: folder })}>{folder}</a>, null, null]),
                ...objects.map((one) => [one.key, bytes(one.size), time(one.modified_ms)]),
              ]}
            />
            {next && <a href={href("buckets", { bucket, prefix, after: next })}>Next page</a>}
          </>
        )}
      </Await>
    </Card>
  );
}

function BucketList() {
  return (
    <Card title="All buckets">
      <Await of={useGet<{ buckets: { name: string; layout: string; redundancy: string; created_ms: number }[] }>("/buckets")}>
        {({ buckets }) => (
          <Table
            columns={["Bucket", "Layout", "Redundancy", "Created"]}
            rows={buckets.map((one) => [
              <a href={href("buckets", { bucket: one.name })}>{one.name}</a>,
              one.layout,
              one.redundancy,
              time(one.created_ms),
            ])}
          />
        )}
      </Await>
    </Card>
  );
}

export function Buckets({ query: { bucket = "", prefix = "", after = "" } }: PageProps) {
  return (
    <>
      <Search page="buckets">
        <Input label="Bucket" value={bucket} />
        <Input label="Prefix" value={prefix} />
      </Search>
      {bucket ? <Objects bucket={bucket} prefix={prefix} after={after} /> : <BucketList />}
    </>
  );
}
