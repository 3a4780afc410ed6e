import { useLayoutEffect, useRef } from "preact/hooks";
import uPlot from "uplot";

// These are legible on both backgrounds.
const COLORS = ["#3b82f6", "#e07b16", "#16a06a", "#c252d1", "#e0475b", "#0fa3b8", "#9a8c12", "#7c6cf0", "#a86b4c", "#7d8899"];
const GRID = { stroke: "#8893a433", width: 1 };
const HEIGHT = 140;

/** A value without a neighbor has no line, so it gets a dot. */
const LONE_POINTS: uPlot.Series.Points = {
  show: true,
  size: 4,
  filter: ({ data }, series) => [...data[series]].flatMap((at, i, all) => (at != null && all[i - 1] == null && all[i + 1] == null ? [i] : [])),
};

export interface Point {
  seconds: number;
  values: Record<string, number>;
}

const timeRange = (first = Infinity, last = Date.now() / 1000): [number, number] => [Math.min(first, last - 30), last];

/** A line for each of `names` over time. */
export function Chart({ names, points, format }: { names: string[]; points: Point[]; format: (value: number) => string }) {
  const element = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot>(null);
  useLayoutEffect(() => {
    const parent = element.current!;
    const axis: uPlot.Axis = { stroke: "#7d8899", grid: GRID, ticks: { show: false } };
    const clock = (seconds: number) => new Date(seconds * 1000).toTimeString().slice(0, 8);
    // Without a cursor, the legend has the newest values.
    const value: uPlot.Series.Value = (self, at, series, index) => {
      const shown = index === null ? self.data[series]?.at(-1) : at;
      return shown == null ? "–" : (series === 0 ? clock : format)(shown);
    };
    const options: uPlot.Options = {
      width: parent.clientWidth,
      height: HEIGHT,
      cursor: { drag: { x: false }, y: false },
      scales: {
        x: { range: ({ data: [times] }) => timeRange(times[0], times.at(-1)) },
        y: { range: (_, _min, max) => [0, max * 1.1 || 1] },
      },
      axes: [
        { ...axis, size: 24, space: 70, values: (_, ticks) => ticks.map((tick) => clock(tick).slice(0, 5)) },
        { ...axis, size: 72, values: (_, ticks) => ticks.map(format) },
      ],
      series: [
        { label: "Time", value },
        ...names.map((label, i) => ({ label, value, width: 2, points: LONE_POINTS, stroke: COLORS[i % COLORS.length] })),
      ],
    };
    const created = (plot.current = new uPlot(options, [[], ...names.map(() => [])], parent));
    const observer = new ResizeObserver(() => created.setSize({ width: parent.clientWidth, height: HEIGHT }));
    observer.observe(parent);
    return () => {
      observer.disconnect();
      created.destroy();
    };
  }, [names.join()]);
  useLayoutEffect(() => {
    const lines = names.map((name) => points.map(({ values }) => (Number.isFinite(values[name]) ? values[name] : null)));
    plot.current!.setData([points.map((point) => point.seconds), ...lines]);
  });
  return <div ref={element} />;
}
