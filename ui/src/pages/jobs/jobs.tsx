/** Counts the jobs of each name. The URL says which name and state are listed below the counts. */
import type { JobState, JobsOverview } from '@tonearm/runtime/contract';
import type { ReactNode } from 'react';
import { useGet } from '../../api/queries.ts';
import { Badge, Card, Table } from '../../components/layout.tsx';
import { Empty, Loaded } from '../../components/states.tsx';
import { count, duration, NONE } from '../../format.ts';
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
  '>Oldest ready',
  '_Actions',
];
/** Counting walks an index on every storage, so this page is refreshed less often than others. */
const COUNT_MS = 5000;

export function Jobs(): ReactNode {
  const query = useGet<JobsOverview>('jobs', COUNT_MS);
  return <Loaded query={query}>{(overview) => <Counts {...overview} />}</Loaded>;
}

function Counts({ pausedBy, jobs }: JobsOverview): ReactNode {
  const { params } = useRoute();
  const chosen = jobs.find(({ name }) => name === params.get('name'));
  const state = STATES.find((one) => one === params.get('state')) ?? 'dead';
  if (jobs.length === 0) return <Empty icon="jobs" title="The application has no jobs" />;
  return (
    <>
      <PauseNotice work="jobs" pausedBy={pausedBy} />
      <Card
        title="Jobs"
        subtitle="Choose a number to list those jobs."
        actions={<PauseButton work="jobs" pausedBy={pausedBy} />}
      >
        <Table label="Jobs by name" columns={COLUMNS}>
          {jobs.map(drawCounts)}
        </Table>
      </Card>
      {chosen && (
        <JobList
          key={`${chosen.name} ${state}`}
          name={chosen.name}
          state={state}
          total={chosen.counts[state]}
        />
      )}
    </>
  );
}

function drawCounts(job: JobsOverview['jobs'][number]): ReactNode {
  const { name, kind, cron, counts, pausedBy, oldestReadyMs } = job;
  return (
    <tr key={name}>
      <th scope="row">
        {name} {pausedBy !== null && <Badge tone="warn">paused</Badge>}
      </th>
      <td>
        {kind ?? <Badge tone="warn">not in the code</Badge>} {cron !== null && <code>{cron}</code>}
      </td>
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
      <td className="number">{counts.ready === 0 ? NONE : duration(oldestReadyMs / 1000)}</td>
      <td className="number">
        <PauseButton work="jobs" name={name} pausedBy={pausedBy} />
      </td>
    </tr>
  );
}
