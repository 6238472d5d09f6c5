/**
 * Figures of an instance in the text format of Prometheus.
 *
 * Names that begin with `tnt_` are those of the ancestor, for what means the same, so that dashboards and alerts go on.
 */
import type { Issue } from '../contract/instance-status.ts';
import type { BucketsView, RebalancerView } from '../contract/sharding.ts';
import type { CrudFigures, SelectDetails } from '../crud/router/crud-stats.ts';
import type { StorageFigures } from '../replication/storage-figures.ts';

export interface InstanceFigures {
  readonly uuid: string;
  readonly name: string;
  readonly issues: readonly Issue[];
  readonly replicaSet?: { readonly peerLeases: boolean; readonly buckets: BucketsView } | null;
  readonly rebalancers?: readonly RebalancerView[];
  readonly storage: StorageFigures | undefined;
  /** Where operations of crud are counted for it. */
  readonly crud?: CrudFigures | undefined;
}

interface Sample {
  /** Behind the name. */
  readonly part?: '_count' | '_sum';
  readonly labels?: Readonly<Record<string, string>>;
  readonly value: number;
}

interface Gauge {
  readonly name: string;
  /** Default gauge. */
  readonly type?: 'summary' | 'counter';
  readonly help: string;
  readonly samples: readonly Sample[];
}

export function metricsText(figures: InstanceFigures): string {
  const { name, issues, storage, uuid, replicaSet, rebalancers = [], crud } = figures;
  const gauges = [
    issuesGauge(issues),
    ...(replicaSet == null ? [] : [peerLeasesGauge(replicaSet), bucketsGauge(replicaSet.buckets)]),
    ...ofRebalancers(rebalancers),
    ...(storage === undefined ? [] : ofStorage(storage, uuid)),
    ...(crud === undefined ? [] : ofCrud(crud)),
  ];
  const told = gauges.filter(({ samples }) => samples.length > 0);
  const blocks = told.map((gauge) => {
    const lines = gauge.samples.map(
      ({ part = '', labels, value }) =>
        `${gauge.name}${part}${rendered({ alias: name, ...labels })} ${value}`,
    );
    return [
      `# HELP ${gauge.name} ${gauge.help}`,
      `# TYPE ${gauge.name} ${gauge.type ?? 'gauge'}`,
      ...lines,
    ];
  });
  return `${blocks.flat().join('\n')}\n`;
}

function issuesGauge(issues: readonly Issue[]): Gauge {
  const levels: readonly Issue['level'][] = ['warning', 'critical'];
  const samples = levels.map((level) => ({
    labels: { level },
    value: issues.filter((issue) => issue.level === level).length,
  }));
  return { name: 'tnt_cartridge_issues', help: 'Issues of this instance', samples };
}

function peerLeasesGauge({ peerLeases }: { readonly peerLeases: boolean }): Gauge {
  const help = '1 if the instance leads by peer leases because the state provider is unavailable';
  return gauge('tonearm_peer_leases', help, [peerLeases ? 1 : 0]);
}

function bucketsGauge({ counts }: BucketsView): Gauge {
  const samples = Object.entries(counts).map(([status, value]) => ({ labels: { status }, value }));
  return {
    name: 'tonearm_buckets',
    help: 'Buckets of the replica set by status, reported by its leader',
    samples,
  };
}

function ofRebalancers(views: readonly RebalancerView[]): readonly Gauge[] {
  const of = (value: (view: RebalancerView) => number): readonly Sample[] =>
    views.map((view) => ({ labels: { group: view.group }, value: value(view) }));
  return [
    {
      name: 'tonearm_rebalancer_buckets_left',
      help: 'Buckets that are still to move',
      samples: of(({ left }) => left),
    },
    {
      name: 'tonearm_rebalancer_buckets_moved',
      help: 'Buckets moved since the group was last balanced',
      samples: of(({ moved }) => moved),
    },
    {
      name: 'tonearm_rebalancer_bytes_moved',
      help: 'Bytes moved since the group was last balanced',
      samples: of(({ bytes }) => bytes),
    },
    {
      name: 'tonearm_rebalancer_waiting',
      help: '1 if rebalancing is blocked; the status gives the reason',
      samples: of(({ state }) => (state === 'waiting' ? 1 : 0)),
    },
  ];
}

function ofStorage(storage: StorageFigures, uuid: string): readonly Gauge[] {
  const { followers, memoryLimitBytes } = storage;
  const limit = Number.isFinite(memoryLimitBytes) ? [memoryLimitBytes] : [];
  return [
    gauge('tnt_slab_quota_used', 'Bytes used by rows and indexes', [storage.memoryUsedBytes]),
    gauge(
      'tnt_slab_quota_size',
      'Memory limit for rows and indexes in bytes (memtx_memory)',
      limit,
    ),
    gauge('tnt_read_only', '1 if no writes are accepted', [storage.isWritable ? 0 : 1]),
    gauge('tnt_info_lsn', 'Sequence number of the last WAL row', [storage.position.sequence]),
    gauge('tonearm_log_term', 'Term of the last row', [storage.position.term]),
    gauge('tonearm_log_synced', 'Last WAL row known to be synced to disk', [
      storage.syncedSequence,
    ]),
    gauge('tonearm_log_acknowledged', 'Last row known to be on all in-sync members', [
      storage.acknowledged.sequence,
    ]),
    gauge('tonearm_lost_rows', 'Rows of deposed leaders that are kept in lost/', [
      storage.lostRows,
    ]),
    {
      name: 'tonearm_in_sync',
      help: '1 if the instance is an in-sync member; a leader also reports its followers',
      samples: [
        { labels: { id: uuid }, value: storage.isInSync ? 1 : 0 },
        ...followers.map((one) => ({ labels: { id: one.uuid }, value: one.isInSync ? 1 : 0 })),
      ],
    },
    {
      name: 'tnt_replication_lag',
      help: 'Seconds since a follower was last caught up; 0 while it is',
      samples: followers.map((one) => ({
        labels: { id: one.uuid, stream: 'downstream' },
        value: one.lagMs / 1000,
      })),
    },
    {
      name: 'tonearm_replication_idle_seconds',
      help: 'Seconds since a follower last requested rows; up to 1 is normal',
      samples: followers.map((one) => ({ labels: { id: one.uuid }, value: one.idleMs / 1000 })),
    },
    {
      name: 'tonearm_replication_rows_behind',
      help: 'Rows that a follower is not known to have',
      samples: followers.map((one) => ({ labels: { id: one.uuid }, value: one.rowsBehind })),
    },
  ];
}

/** Names and labels are those of the ancestor. */
function ofCrud({ operations, selects }: CrudFigures): readonly Gauge[] {
  const latencies = operations.flatMap(({ space, operation, status, ...figures }): Sample[] => {
    const labels = { operation, status, name: space };
    const { recent, count, time } = figures;
    return [
      ...(recent === undefined ? [] : [{ labels: { ...labels, quantile: '0.99' }, value: recent }]),
      { part: '_sum', labels, value: time },
      { part: '_count', labels, value: count },
    ];
  });
  const ofSelects = (
    name: string,
    help: string,
    value: (details: SelectDetails) => number,
  ): Gauge => ({
    name,
    help,
    type: 'counter',
    samples: selects.map(([space, details]) => ({
      labels: { operation: 'select', name: space },
      value: value(details),
    })),
  });
  return [
    {
      name: 'tnt_crud_stats',
      type: 'summary',
      samples: latencies,
      help: 'Duration of crud operations in seconds',
    },
    ofSelects('tnt_crud_map_reduces', 'Selects that went to all replica sets', (details) => {
      return details.map_reduces;
    }),
    ofSelects('tnt_crud_tuples_fetched', 'Rows returned by storages for selects', (details) => {
      return details.tuples_fetched;
    }),
    ofSelects('tnt_crud_tuples_lookup', 'Rows scanned by storages for selects', (details) => {
      return details.tuples_lookup;
    }),
  ];
}

function gauge(name: string, help: string, values: readonly number[]): Gauge {
  return { name, help, samples: values.map((value) => ({ value })) };
}

function rendered(labels: Readonly<Record<string, string>>): string {
  const pairs = Object.entries(labels).map(([name, value]) => `${name}="${escaped(value)}"`);
  return `{${pairs.join(',')}}`;
}

function escaped(value: string): string {
  return value.replaceAll('\\', '\\\\').replaceAll('"', '\\"').replaceAll('\n', '\\n');
}
