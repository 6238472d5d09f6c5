/** Reported by the leaders of storages, for the jobs and streams of their own replica set. */
import type { JobFigures } from '../../jobs/job-service.ts';
import type { StreamFigures } from '../../streams/stream-service.ts';
import type { Sample } from '../core/metric-family.ts';
import { type BuiltInMetric, counter, gauge, group, type Snapshot } from './definition.ts';

type Read = (snapshot: Snapshot) => Sample[];

function ofJobs(read: (job: JobFigures['stored'][number]) => number): Read {
  return ({ jobs }) =>
    (jobs?.stored ?? []).map((job) => ({ labels: { name: job.name }, value: read(job) }));
}

function ofStreams(read: (stream: StreamFigures) => number): Read {
  return ({ streams = [] }) =>
    streams.map((stream) => ({ labels: { name: stream.name }, value: read(stream) }));
}

function split(name: string, label: string, values: Readonly<Record<string, number>>): Sample[] {
  return Object.entries(values).map(([key, value]) => ({ labels: { name, [label]: key }, value }));
}

const NAME = ['name'];

export const jobMetrics: readonly BuiltInMetric[] = group('jobs', [
  gauge(
    'tonearm_jobs',
    'Stored jobs by state: `delayed`, `ready`, `blocked`, `running` or `dead`.',
    ({ jobs }) => (jobs?.stored ?? []).flatMap(({ name, counts }) => split(name, 'state', counts)),
    ['name', 'state'],
  ),
  gauge(
    'tonearm_jobs_oldest_ready_seconds',
    'How long ago the oldest job in state `ready` first became due.',
    ofJobs(({ oldestReadyMs }) => oldestReadyMs / 1000),
    NAME,
  ),
  gauge(
    'tonearm_jobs_paused',
    '1 if the jobs are paused.',
    ofJobs(({ isPaused }) => Number(isPaused)),
    NAME,
  ),
  counter(
    'tonearm_job_attempts_total',
    'Attempts by outcome: `succeeded`, `failed`, or `postponed` for one that was given back without an outcome.',
    ({ jobs }) =>
      [...(jobs?.attempts ?? [])].flatMap(([name, counts]) => split(name, 'outcome', counts)),
    ['name', 'outcome'],
  ),
  gauge(
    'tonearm_stream_backlog_events',
    'Events that no consumer has acknowledged.',
    ofStreams(({ events }) => events),
    NAME,
  ),
  gauge(
    'tonearm_stream_backlog_bytes',
    'The memory of those events.',
    ofStreams(({ bytes }) => bytes),
    NAME,
  ),
  gauge(
    'tonearm_stream_backlog_limit_bytes',
    'The limit of that memory.',
    ofStreams(({ limitBytes }) => limitBytes),
    NAME,
  ),
  gauge(
    'tonearm_stream_oldest_event_seconds',
    'The age of the oldest event in the backlog.',
    ofStreams(({ oldestEventMs }) => oldestEventMs / 1000),
    NAME,
  ),
  gauge(
    'tonearm_stream_copying_buckets',
    'Buckets whose rows have yet to be copied into the stream.',
    ofStreams(({ copyingBuckets }) => copyingBuckets),
    NAME,
  ),
  gauge(
    'tonearm_stream_paused',
    '1 if the stream is paused.',
    ofStreams(({ isPaused }) => Number(isPaused)),
    NAME,
  ),
  counter(
    'tonearm_stream_events_total',
    'Events that a consumer has acknowledged.',
    ofStreams(({ acknowledged }) => acknowledged),
    NAME,
  ),
  counter(
    'tonearm_stream_failures_total',
    "Batches for which the stream's handler failed.",
    ofStreams(({ failures }) => failures),
    NAME,
  ),
]);
