/** Shows the backlog of each change stream. */
import type { StreamsOverview } from '@tonearm/runtime/internal/contract';
import type { ReactNode } from 'react';
import { request } from '../../api/client.ts';
import { POLL_MS, useGet, useRights } from '../../api/queries.ts';
import { ask } from '../../components/ask.tsx';
import { Badge, Card, Table, type Tone } from '../../components/layout.tsx';
import { MissingReplicaSets } from '../../components/missing-instances.tsx';
import { Empty, Loaded, Notice } from '../../components/states.tsx';
import { bytes, count, duration, NONE, plural } from '../../format.ts';
import { PauseButton, PauseNotice } from './pausing.tsx';

type Stream = StreamsOverview['streams'][number];

const COLUMNS = [
  'Name',
  'Status',
  'Consumer',
  'Spaces',
  '>Events',
  '>Size',
  '>Of the limit',
  '>Oldest',
  '_Actions',
];
/** The alert `TonearmStreamBacklogHigh` uses the same share of the limit. */
const HIGH_BACKLOG = 0.5;

export function Streams(): ReactNode {
  const query = useGet<StreamsOverview>('streams', POLL_MS);
  return (
    <>
      <MissingReplicaSets sets={query.data?.missing} />
      <Loaded query={query}>{(overview) => <Backlogs {...overview} />}</Loaded>
    </>
  );
}

/** An instance of 0.6.0 sends no `missing`. */
type Overview = Omit<StreamsOverview, 'missing'> & Partial<StreamsOverview>;

function Backlogs({ pausedBy, streams, missing = [] }: Overview): ReactNode {
  const { isAdmin } = useRights();
  if (streams.length === 0) return <Empty icon="jobs" title="The application has no streams" />;
  return (
    <>
      <PauseNotice work="streams" pausedBy={pausedBy} />
      {streams
        .filter(({ error }) => error !== null)
        .map(({ name, error }) => (
          <Notice key={name} tone="bad" title={`The handler of ${name} is failing`}>
            {error}
          </Notice>
        ))}
      <Card
        title="Change streams"
        subtitle="The limit applies to each replica set, and the fullest one is shown."
        actions={<PauseButton work="streams" pausedBy={pausedBy} />}
      >
        <Table label="Change streams" columns={COLUMNS}>
          {streams.map((stream) => drawStream(stream, isAdmin, missing.length > 0))}
        </Table>
      </Card>
    </>
  );
}

function statusOf(stream: Stream, isPartial: boolean): readonly [Tone, string] {
  if (stream.replicaSets === 0 && !isPartial) return ['warn', 'not started'];
  if (stream.fullness >= 1) return ['bad', 'full'];
  if (stream.pausedBy !== null) return ['warn', 'paused'];
  if (stream.error !== null) return ['bad', 'failing'];
  if (isPartial) return ['warn', 'partly unknown'];
  if (stream.fullness > HIGH_BACKLOG) return ['warn', 'filling up'];
  if (stream.copyingBuckets > 0)
    return ['info', `copying ${plural(stream.copyingBuckets, 'bucket')}`];
  return ['neutral', 'capturing'];
}

function drawStream(stream: Stream, isAdmin: boolean, isPartial: boolean): ReactNode {
  const { name, events } = stream;
  const [tone, status] = statusOf(stream, isPartial);
  return (
    <tr key={name}>
      <th scope="row">{name}</th>
      <td>
        <Badge tone={tone}>{status}</Badge>
      </td>
      <td>{stream.consumer ?? <Badge tone="warn">not in the code</Badge>}</td>
      <td className="wraps">{stream.spaces.join(', ')}</td>
      <td className="number">{count(events)}</td>
      <td className="number">{bytes(stream.bytes)}</td>
      <td className="number">{Math.floor(stream.fullness * 100)}%</td>
      <td className="number">{events === 0 ? NONE : duration(stream.oldestEventMs / 1000)}</td>
      <td className="number">
        <PauseButton work="streams" name={name} pausedBy={stream.pausedBy} />{' '}
        {isAdmin && !isPartial && (
          <button
            type="button"
            className="button small dangerous"
            aria-label={`Drop ${name}`}
            onClick={() => askToDrop(stream)}
          >
            Drop…
          </button>
        )}
      </td>
    </tr>
  );
}

function askToDrop({ name, events, consumer }: Stream): void {
  ask({
    title: `Drop ${name}?`,
    action: 'Drop',
    isDangerous: true,
    done: `${name} was dropped`,
    onSubmit: () => request('DELETE', `streams/${encodeURIComponent(name)}`),
    children: (
      <p>
        This deletes {plural(events, 'undelivered event')}, and any that arrive before you confirm.{' '}
        {consumer !== null && 'The application still defines the stream, so it starts again.'}
      </p>
    ),
  });
}
