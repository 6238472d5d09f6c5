/** Lists the jobs of one name in one state, and retries or deletes them. */
import type { JobPage, JobsOverview } from '@tonearm/runtime/internal/contract';
import { type ReactNode, useState } from 'react';
import { request } from '../../api/client.ts';
import { POLL_MS, useGet, useRights } from '../../api/queries.ts';
import { ActionButton } from '../../components/action-button.tsx';
import { ask, inform } from '../../components/ask.tsx';
import { Badge, Card, Facts, Table } from '../../components/layout.tsx';
import { MissingReplicaSets } from '../../components/missing-instances.tsx';
import { Empty, Loaded } from '../../components/states.tsx';
import { count, dateTime, plural } from '../../format.ts';
import { askToChangeAll, type Selection } from './change-all.tsx';

type Job = JobPage['jobs'][number];

/** An instance of 0.6.0 sends no `missing`. */
type Page = Omit<JobPage, 'missing'> & Partial<JobPage>;

type Granted = NonNullable<JobsOverview['jobs'][number]['granted']>;

const WHOLE_ROLE: Granted = { list: true, retry: true, cancel: true };
const PAGE_JOBS = 50;

export function JobList({
  granted = WHOLE_ROLE,
  ...selection
}: Selection & { granted?: Granted | undefined }): ReactNode {
  const { name, state, total } = selection;
  /** The pagination cursors of the pages visited so far, from the second page to the current one. */
  const [cursors, setCursors] = useState<readonly string[]>([]);
  const after = cursors.at(-1);
  const search = new URLSearchParams({ state, first: String(PAGE_JOBS), ...(after && { after }) });
  const query = useGet<JobPage>(
    `jobs/${encodeURIComponent(name)}?${search.toString()}`,
    POLL_MS,
    granted.list,
  );
  const { isEditor } = useRights();
  const may = { retry: isEditor && granted.retry, cancel: isEditor && granted.cancel };
  const actions =
    mayChangeAll(total, query.data) && state !== 'running' && drawActions(selection, may);
  if (!granted.list)
    return (
      <Card title={`${name}: ${state} jobs`} actions={actions}>
        <Empty icon="lock" title="Your grants do not cover these jobs">
          Their keys and inputs need the execute grant tonearm.jobs.{name}.work.
        </Empty>
      </Card>
    );
  return (
    <Card title={`${name}: ${state} jobs`} actions={actions}>
      <MissingReplicaSets sets={query.data?.missing} />
      <Loaded query={query}>
        {({ jobs, next, missing = [] }: Page) => (
          <>
            {jobs.length === 0 ? (
              <Empty
                icon="jobs"
                title={`There are no ${after === undefined ? '' : 'more '}${state} jobs${missing.length === 0 ? '' : ' on the replica sets that responded'}`}
              />
            ) : (
              <Table label="Listed jobs" columns={['ID', 'Due', '>Failures', 'Error', '_Actions']}>
                {jobs.map((job) => drawJob(job, may))}
              </Table>
            )}
            <div className="pager">
              <span className="muted">Page {cursors.length + 1}</span>
              <button
                type="button"
                className="button small"
                disabled={after === undefined}
                onClick={() => setCursors(cursors.slice(0, -1))}
              >
                Previous
              </button>
              <button
                type="button"
                className="button small"
                disabled={next === null}
                onClick={() => setCursors([...cursors, next ?? ''])}
              >
                Next
              </button>
            </div>
          </>
        )}
      </Loaded>
    </Card>
  );
}

/** A change of all jobs needs every replica set, and its dialog shows their number. */
function mayChangeAll(total: number, { missing = [] }: Partial<JobPage> = {}): boolean {
  return total > 0 && missing.length === 0;
}

function drawActions(selection: Selection, may: Omit<Granted, 'list'>): ReactNode {
  return (
    (may.retry || may.cancel) && (
      <>
        {may.retry && selection.state === 'dead' && (
          <ActionButton run={() => askToChangeAll('retry', selection)}>Retry all…</ActionButton>
        )}
        {may.cancel && (
          <ActionButton
            className="button dangerous"
            run={() => askToChangeAll('cancel', selection)}
          >
            Delete all…
          </ActionButton>
        )}
      </>
    )
  );
}

function drawJob(job: Job, may: Omit<Granted, 'list'>): ReactNode {
  const { id, state, compensatedBy } = job;
  const canRun = (state === 'dead' || state === 'delayed') && compensatedBy === undefined;
  return (
    <tr key={id}>
      <th scope="row">
        <button type="button" className="link mono" onClick={() => show(job)}>
          {id}
        </button>
      </th>
      <td>{dateTime(job.dueAt)}</td>
      <td className="number">{count(job.failures)}</td>
      <td className="wraps">
        {job.error} {compensatedBy !== undefined && <Badge>compensated</Badge>}
      </td>
      <td className="number">
        {may.retry && canRun && (
          <ActionButton
            className="button small"
            aria-label={`Run now: ${id}`}
            run={() => request('POST', 'jobs/retry', { id })}
            done="The job is ready to run"
          >
            Run now
          </ActionButton>
        )}{' '}
        {may.cancel && (state !== 'running' || job.progress !== undefined) && (
          <button
            type="button"
            className="button small dangerous"
            aria-label={`Delete ${id}`}
            onClick={() => askToDelete(job)}
          >
            Delete…
          </button>
        )}
      </td>
    </tr>
  );
}

function show(job: Job): void {
  const { id, key, input, user, priority, attempt, enqueuedAt, error, stack, progress } = job;
  const json = (value: unknown): ReactNode => (
    <pre className="wraps-text">{JSON.stringify(value, undefined, 2)}</pre>
  );
  const facts = {
    Input: json(input),
    'Sharding key': json(key),
    Enqueued: `${dateTime(enqueuedAt)} by ${user}`,
    Priority: priority,
    ...(progress === undefined
      ? { Attempts: attempt }
      : { Progress: `${plural(progress.rows, 'row')}, ${progress.percent}% of the buckets` }),
    'Last error': error,
    'Compensated by': job.compensatedBy,
    ...(stack != null && { Stack: <pre className="wraps-text">{stack}</pre> }),
  };
  inform(`Job ${id}`, <Facts of={facts} />);
}

function askToDelete({ id, progress }: Job): void {
  const effect =
    progress === undefined
      ? 'The job will never run.'
      : 'The job will visit no more rows. Its changes so far stay.';
  ask({
    title: `Delete job ${id}?`,
    action: 'Delete',
    isDangerous: true,
    done: 'The job was deleted',
    onSubmit: () => request('POST', 'jobs/cancel', { id }),
    children: <p>{effect} Jobs that are ordered behind it go ahead without it.</p>,
  });
}
