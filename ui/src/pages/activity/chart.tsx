/** Draws one time-series chart of the Activity page with uPlot. Dashed lines mark events such as leader changes. */

import type { ActivityPoint } from '@tonearm/runtime/internal/contract';
import { type ReactNode, useEffect, useRef, useSyncExternalStore } from 'react';
import Plot from 'uplot';
import 'uplot/dist/uPlot.min.css';
import { Card } from '../../components/layout.tsx';
import { NONE, timeOfDay } from '../../format.ts';
import { theme } from '../../shell/theme.ts';

export interface ChartKind {
  readonly title: string;
  readonly subtitle: string;
  readonly format: (value: number) => string;
  readonly series: readonly (readonly [label: string, field: keyof ActivityPoint])[];
}

interface Props {
  readonly kind: ChartKind;
  readonly points: readonly ActivityPoint[];
  /** The times of the events to mark, in milliseconds since 1970. */
  readonly marks: readonly number[];
}

const HEIGHT = 160;
const COLOURS = ['#6673ea', '#17a08f', '#e0565f'];
const systemDark = matchMedia('(prefers-color-scheme: dark)');

function useIsDark(): boolean {
  const chosen = theme.use();
  const isSystemDark = useSyncExternalStore(
    (changed) => {
      systemDark.addEventListener('change', changed);
      return () => systemDark.removeEventListener('change', changed);
    },
    () => systemDark.matches,
  );
  return chosen === 'system' ? isSystemDark : chosen === 'dark';
}

function drawMarks(plot: Plot, marks: readonly number[]): void {
  const { ctx, bbox } = plot;
  ctx.save();
  ctx.beginPath();
  ctx.strokeStyle = '#c98a1b55';
  ctx.lineWidth = devicePixelRatio;
  ctx.setLineDash([4, 4]);
  for (const x of marks.map((time) => plot.valToPos(time, 'x', true))) {
    if (x < bbox.left || x > bbox.left + bbox.width) continue;
    ctx.moveTo(x, bbox.top);
    ctx.lineTo(x, bbox.top + bbox.height);
  }
  ctx.stroke();
  ctx.restore();
}

function optionsOf({ format, series }: ChartKind, isDark: boolean): Omit<Plot.Options, 'width'> {
  const axis = {
    stroke: isDark ? '#a0a6b8' : '#5a6072',
    font: '11px system-ui, sans-serif',
    ticks: { show: false },
  };
  return {
    height: HEIGHT,
    ms: 1,
    padding: [8, 24, 0, 0],
    cursor: { sync: { key: 'activity' }, y: false, drag: { x: false } },
    scales: { y: { range: (_plot, _min, max) => [0, max > 0 ? 1.1 * max : 1] } },
    axes: [
      {
        ...axis,
        size: 26,
        space: 80,
        grid: { show: false },
        values: (_plot, times) => times.map(timeOfDay),
      },
      {
        ...axis,
        size: 62,
        grid: { stroke: isDark ? '#2b303d' : '#e2e4ea', width: 1 },
        values: (_plot, values) => values.map(format),
      },
    ],
    series: [
      {},
      ...series.map(
        ([label], at): Plot.Series => ({
          label,
          stroke: COLOURS[at] ?? 'gray',
          fill: `${COLOURS[at] ?? '#888888'}1f`,
          width: 1.5,
          // Points are drawn as well, because a single value between two gaps has no line and would be invisible.
          points: { show: true, size: 2 },
          // While the mouse is not over the chart, the legend shows the latest value.
          value: (plot, value: number | null, index, pointed) => {
            const shown = pointed === null ? plot.data[index]?.at(-1) : value;
            return typeof shown === 'number' ? format(shown) : NONE;
          },
        }),
      ),
    ],
  };
}

export function Chart({ kind, points, marks }: Props): ReactNode {
  const host = useRef<HTMLDivElement>(null);
  const plot = useRef<Plot>(null);
  const latestMarks = useRef(marks);
  latestMarks.current = marks;
  const isDark = useIsDark();

  useEffect(() => {
    const element = host.current;
    if (element === null) return;
    const width = (): number => element.clientWidth - 16;
    const hooks = { draw: [(drawn: Plot) => drawMarks(drawn, latestMarks.current)] };
    const created = new Plot(
      { ...optionsOf(kind, isDark), width: width(), hooks },
      [[], ...kind.series.map(() => [])],
      element,
    );
    const observer = new ResizeObserver(() => created.setSize({ width: width(), height: HEIGHT }));
    observer.observe(element);
    plot.current = created;
    return () => {
      observer.disconnect();
      created.destroy();
    };
  }, [kind, isDark]);

  useEffect(() => {
    plot.current?.setData([
      points.map(({ time }) => time),
      ...kind.series.map(([, field]) => points.map((point) => point[field])),
    ]);
  }, [kind, isDark, points]);

  return (
    <Card title={kind.title} subtitle={kind.subtitle}>
      <div className="chart" ref={host} />
    </Card>
  );
}
