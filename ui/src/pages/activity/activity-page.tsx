import { useQuery } from '@tanstack/react-query';
import type { Activity, EventPage } from '@tonearm/runtime/internal/contract';
import type { ReactNode } from 'react';
import { request } from '../../api/client.ts';
import { type Overview, queries, useGet } from '../../api/queries.ts';
import { Page, useChoice } from '../../components/layout.tsx';
import { Empty, Loaded, Notice } from '../../components/states.tsx';
import { bytes, compact, duration } from '../../format.ts';
import { setParams, useRoute } from '../../shell/route.ts';
import { Chart, type ChartKind } from './chart.tsx';
import { InstanceSelect } from './instance-select.tsx';
import { Timeline } from './timeline.tsx';

const STEP_MS = 5000;
const MARKED = 'leader,config,rebalance,rollout,instance.crashed,instance.down';
const MINUTES = ['15', '5', '60'] as const;
const milliseconds = (value: number): string => duration(value / 1000);

const CHARTS: readonly ChartKind[] = [
  {
    title: 'Requests',
    subtitle: 'Per second, including those between instances',
    format: compact,
    series: [
      ['Binary', 'binaryRequests'],
      ['HTTP', 'httpRequests'],
      ['Errors', 'errors'],
    ],
  },
  {
    title: 'HTTP latency',
    subtitle: 'p99 is that of the slowest instance',
    format: milliseconds,
    series: [
      ['Mean', 'httpMeanMs'],
      ['p99', 'httpP99Ms'],
    ],
  },
  {
    title: 'Replication lag',
    subtitle: 'Of the follower that is furthest behind',
    format: milliseconds,
    series: [['Lag', 'lagMs']],
  },
  {
    title: 'Memory for rows',
    subtitle: 'Tuples and indexes',
    format: bytes,
    series: [['Rows', 'rowBytes']],
  },
  {
    title: 'Process memory',
    subtitle: 'Resident',
    format: bytes,
    series: [['Resident', 'residentBytes']],
  },
  {
    title: 'CPU',
    subtitle: 'Of the busiest instance; 100% is one core',
    format: (value) => `${compact(value)}%`,
    series: [['CPU', 'cpuPercent']],
  },
];

/**
 * Updates the chart data, fetching only the points that are not cached yet. The last two cached points are fetched
 * again, because they may lack the measurements of an instance that reported late.
 */
async function fetchActivity(instance: string): Promise<Activity> {
  const known =
    queries.getQueryData<Activity>(['activity', instance])?.points.slice(-720, -2) ?? [];
  const params = new URLSearchParams({
    since: String(known.at(-1)?.time ?? 0),
    ...(instance && { instance }),
  });
  const { points, missing } = await request<Activity>('GET', `activity?${params.toString()}`);
  return { points: [...known, ...points], missing };
}

export function ActivityPage({ overview }: { overview: Overview }): ReactNode {
  const instance = useRoute().params.get('instance') ?? '';
  const minutes = useChoice('minutes', MINUTES);
  const query = useQuery({
    queryKey: ['activity', instance],
    queryFn: () => fetchActivity(instance),
    refetchInterval: STEP_MS,
  });
  const events = useGet<EventPage>(`events?kind=${MARKED}&limit=100`, STEP_MS).data?.events ?? [];
  const marks = events.map(({ time }) => Date.parse(time));
  const actions = (
    <>
      <InstanceSelect label="Instance" overview={overview} />
      <select
        aria-label="Period"
        value={minutes}
        onChange={({ target }) => setParams({ minutes: target.value })}
      >
        <option value="5">Last 5 minutes</option>
        <option value="15">Last 15 minutes</option>
        <option value="60">Last hour</option>
      </select>
    </>
  );
  return (
    <Page title="Activity" actions={actions}>
      <Loaded query={query}>
        {({ points, missing }) => {
          const start = (points.at(-1)?.time ?? 0) - Number(minutes) * 60_000;
          const shown = points.filter(({ time }) => time >= start);
          return (
            <>
              {missing.length > 0 && (
                <Notice tone="warn">
                  The charts lack current values of instances that do not respond:{' '}
                  {missing.join(', ')}.
                </Notice>
              )}
              {shown.length < 2 ? (
                <Empty icon="activity" title="No measurements yet">
                  An instance takes one every 5 seconds, and keeps those of the last hour.
                </Empty>
              ) : (
                <div className="charts">
                  {CHARTS.map((kind) => (
                    <Chart key={kind.title} kind={kind} points={shown} marks={marks} />
                  ))}
                </div>
              )}
            </>
          );
        }}
      </Loaded>
      <Timeline overview={overview} />
    </Page>
  );
}
