/** Counts the jobs of each name. The URL says which name and state are listed below the counts. */

import type { JobRuns } from '@tonearm/runtime/internal';
import type { JobState, JobsOverview } from '@tonearm/runtime/internal/contract';
import type { ReactNode } from 'react';
import { useGet } from '../../api/queries.ts';
import { Badge, Card, Table } from '../../components/layout.tsx';
import { MissingInstances, MissingReplicaSets } from '../../components/missing-instances.tsx';
import { Empty, Loaded } from '../../components/states.tsx';
import { count, dateTime, duration, NONE } from '../../format.ts';
import { useRoute, withParams } from '../../shell/route.ts';
import { JobList } from './job-list.tsx';
import { PauseButton, PauseNotice } from './pausing.tsx';

const STATES: readonly JobState[] = ['delayed', 'ready', 'blocked', 'running', 'dead'];
const COLUMNS = [
  'Name',
  'Kind',
  '>Delayed',
  '>Ready',
  '>Blocked',
  '>Running',
  '>Dead',
  '>Completed',
  '>Oldest ready',
  '_Actions',
];
const PROGRESS_COLUMNS = ['Name', 'ID', 'Space', 'State', '>Rows visited', '>Buckets done'];
const CRON_COLUMNS = ['Name', 'Schedule', 'Last run', 'Next run'];
/** Counting walks an index on every storage, so this page is refreshed less often than others. */
const COUNT_MS = 5000;

export function Jobs(): ReactNode {
  const query = useGet<JobsOverview>('jobs', COUNT_MS);
  return (
    <>
      <MissingReplicaSets sets={query.data?.missing} />
      <Loaded query={query}>{(overview) => <Counts {...overview} />}</Loaded>
    </>
  );
}

function Counts({ pausedBy, jobs }: JobsOverview): ReactNode {
  const { params } = useRoute();
  const runs = useGet<JobRuns>('job-runs', COUNT_MS).data;
  const runsOf = new Map(runs?.jobs.map((run) => [run.name, run]));
  const recurring = jobs.filter(({ cron }) => cron !== null);
  const chosen = jobs.find(({ name }) => name === params.get('name'));
  const state = STATES.find((one) => one === params.get('state')) ?? 'dead';
  if (jobs.length === 0) return <Empty icon="jobs" title="The application has no jobs" />;
  return (
    <>
      <PauseNotice work="jobs" pausedBy={pausedBy} />
      <MissingInstances names={runs?.missing ?? []} />
      <Card
        title="Jobs"
        subtitle="Choose a number to list those jobs. Completed jobs are counted since each instance started."
        actions={<PauseButton work="jobs" pausedBy={pausedBy} />}
      >
        <Table label="Jobs by name" columns={COLUMNS}>
          {jobs.map((job) => drawCounts(job, runs && (runsOf.get(job.name)?.completed ?? 0)))}
        </Table>
      </Card>
      {jobs.some(({ progress }) => progress !== undefined) && (
        <Card title="Progress" subtitle="These jobs visit each row of a space.">
          <Table label="Progress of jobs" columns={PROGRESS_COLUMNS}>
            {jobs.flatMap(drawProgress)}
          </Table>
        </Card>
      )}
      {chosen && (
        <JobList
          key={`${chosen.name} ${state}`}
          name={chosen.name}
          state={state}
          total={chosen.counts[state]}
          granted={chosen.granted}
        />
      )}
      {recurring.length > 0 && (
        <Card title="Recurring jobs" subtitle="A run is the time at which the job is enqueued.">
          <Table label="Recurring jobs" columns={CRON_COLUMNS}>
            {recurring.map(({ name, cron, timeZone }) => (
              <tr key={name}>
                <th scope="row">{name}</th>
                <td>
                  <code>{cron}</code> {timeZone}
                </td>
                <td>{dateTime(runsOf.get(name)?.lastCronAt ?? null)}</td>
                <td>{dateTime(runsOf.get(name)?.nextCronAt ?? null)}</td>
              </tr>
            ))}
          </Table>
        </Card>
      )}
    </>
  );
}

function drawProgress(job: JobsOverview['jobs'][number]): ReactNode[] {
  const { name, forEach = NONE, pausedBy, progress = [] } = job;
  return progress.map(({ id, state, rows, percent }) => (
    <tr key={id}>
      <th scope="row">{name}</th>
      <td className="mono">{id}</td>
      <td>{forEach}</td>
      <td>
        <a href={withParams({ name, state })}>
          {pausedBy !== null && state === 'ready' ? 'paused' : state}
        </a>
      </td>
      <td className="number">{count(rows)}</td>
      <td className="number">{percent}%</td>
    </tr>
  ));
}

function drawCounts(job: JobsOverview['jobs'][number], completed: number | undefined): ReactNode {
  const { name, kind, counts, pausedBy, oldestReadyMs } = job;
  return (
    <tr key={name}>
      <th scope="row">
        {name} {pausedBy !== null && <Badge tone="warn">paused</Badge>}
      </th>
      <td>{kind ?? <Badge tone="warn">not in the code</Badge>}</td>
      {STATES.map((state) => (
        <td key={state} className="number">
          {counts[state] === 0 ? (
            0
          ) : (
            <a href={withParams({ name, state })} aria-label={`${counts[state]} ${state} ${name}`}>
              {state === 'dead' ? (
                <Badge tone="bad">{count(counts.dead)}</Badge>
              ) : (
                count(counts[state])
              )}
            </a>
          )}
        </td>
      ))}
      <td className="number">{count(completed)}</td>
      <td className="number">{counts.ready === 0 ? NONE : duration(oldestReadyMs / 1000)}</td>
      <td className="number">
        <PauseButton work="jobs" name={name} pausedBy={pausedBy} />
      </td>
    </tr>
  );
}
