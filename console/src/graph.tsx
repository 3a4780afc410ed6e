import { shorten } from "./format";
import type { Tone } from "./widgets";

export interface Vertex {
  name: string;
  caption: string;
  tone: Tone;
}

export interface Edge {
  from: string;
  to: string;
  label?: string;
  tone?: Tone;
}

const [WIDTH, HEIGHT, COLUMN, ROW] = [140, 48, 220, 72];

/** A directed graph from left to right. Each vertex comes after its predecessors, except around a cycle. */
export function Graph({ label, vertices, edges }: { label: string; vertices: Vertex[]; edges: Edge[] }) {
  const columns = new Map<string, number>();
  const columnOf = (name: string): number => {
    if (!columns.has(name)) {
      columns.set(name, -1);
      columns.set(name, 1 + Math.max(-1, ...edges.filter((edge) => edge.to === name).map((edge) => columnOf(edge.from))));
    }
    return columns.get(name)!;
  };
  const heights: number[] = [];
  const places = new Map(
    vertices.map(({ name }) => {
      const column = columnOf(name);
      heights[column] = (heights[column] ?? 0) + 1;
      return [name, { x: column * COLUMN + 2, y: (heights[column] - 1) * ROW + 36 }];
    }),
  );
  if (vertices.length === 0) return null;
  return (
    <div class="scroll" tabIndex={0}>
      <svg role="img" aria-label={label} width={heights.length * COLUMN - 50} height={Math.max(...heights.flat()) * ROW + 20}>
        <marker id="arrow" viewBox="0 0 8 8" refX="8" refY="4" markerWidth="6" markerHeight="6" orient="auto">
          <path d="M0 0 8 4 0 8z" />
        </marker>
        {edges.map((edge) => {
          const [from, to] = [places.get(edge.from), places.get(edge.to)];
          if (!from || !to) return null;
          // An edge that skips a column or goes back bends around the vertices in between.
          const [start, bend] = [from.x + WIDTH, to.x - from.x === COLUMN ? 0 : 60];
          const curve = `M${start} ${from.y}C${start + 40} ${from.y + bend} ${to.x - 40} ${to.y + bend} ${to.x} ${to.y}`;
          return (
            <g>
              <path class={`edge ${edge.tone ?? "muted"}`} marker-end="url(#arrow)" d={curve} />
              <text class="caption" x={(start + to.x) / 2} y={(from.y + to.y) / 2 + 0.75 * bend - 6}>
                {edge.label}
              </text>
            </g>
          );
        })}
        {vertices.map(({ name, caption, tone }) => (
          <g class={tone} transform={`translate(${places.get(name)!.x} ${places.get(name)!.y})`}>
            <title>{name}</title>
            <rect y={-HEIGHT / 2} width={WIDTH} height={HEIGHT} rx="8" />
            <text x={WIDTH / 2} y="-3">
              {shorten(name, 18)}
            </text>
            <text x={WIDTH / 2} y="14" class="caption">
              {caption}
            </text>
          </g>
        ))}
      </svg>
    </div>
  );
}
