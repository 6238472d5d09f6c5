/**
 * Provides the cluster config to the simulated backup services. It does not run the two-phase commit, which has its own
 * scenario. A config change simply waits until every instance is running, and then reaches the instances one by one.
 */

import type {
  BucketRange,
  ClusterConfig,
  Topology,
} from '../../../runtime/src/contract/cluster-config.ts';
import type { Json } from '../../../runtime/src/contract/json.ts';
import { BACKUP_SECTION } from '../../../runtime/src/contract/recovery/backup.ts';
import type { Clock } from '../../../runtime/src/foundation/clock.ts';
import type { SeededRandom } from '../../../runtime/src/testing/seeded-random.ts';
import type { Machine } from '../cluster/cluster-machine.ts';

export interface ConfigChange {
  readonly config: ClusterConfig;
  readonly sentMs: number;
  acknowledgedMs: number;
}

export interface SimulatedConfigOptions {
  readonly clock: Clock;
  readonly random: SeededRandom;
  /** The full topology, including the replica sets that are added later. */
  readonly topology: Topology;
  readonly assignment: readonly BucketRange[];
  /** The content of the section `tonearm.backup`, which the second config version adds. */
  readonly settings: Readonly<Record<string, Json>>;
}

/** An application section that holds the config's version number. */
export const VERSION_SECTION = 'version';
/** A dummy port for addresses. The config requires one, although the simulated network addresses instances by UUID. */
export const PORT = ':1';
const COMMIT_MS = 30;
const DESTINATION = { kind: 'directory', path: '/simulated' };

export class SimulatedConfig {
  readonly changes: ConfigChange[] = [];
  readonly #options: SimulatedConfigOptions;
  /** The config versions that each instance has stored, oldest first. */
  readonly #stored = new Map<string, ClusterConfig[]>();
  readonly #listeners = new Map<string, () => void>();

  constructor(options: SimulatedConfigOptions) {
    this.#options = options;
  }

  historyOf({ uuid }: Machine): readonly ClusterConfig[] {
    return this.#stored.get(uuid) ?? [];
  }

  /** Sets the machine's listener, replacing that of its previous process. */
  onChange({ uuid }: Machine, listener: () => void): void {
    this.#listeners.set(uuid, listener);
  }

  /** Commits the next config version, whose topology contains the replica sets of these machines. */
  async commit(members: readonly Machine[]): Promise<void> {
    const { clock, random } = this.#options;
    const config = this.#next(new Set(members.map(({ replicaSetUuid }) => replicaSetUuid)));
    const change = { config, sentMs: clock.wallMs(), acknowledgedMs: Number.POSITIVE_INFINITY };
    this.changes.push(change);
    await Promise.all(
      members.map(async (machine) => {
        await clock.sleep(random.fraction() * COMMIT_MS);
        this.#stored.set(machine.uuid, [...this.historyOf(machine), config]);
        this.#listeners.get(machine.uuid)?.();
      }),
    );
    change.acknowledgedMs = clock.wallMs();
  }

  #next(sets: ReadonlySet<string>): ClusterConfig {
    const { clock, topology, assignment, settings } = this.#options;
    const version = this.changes.length + 1;
    const servers = Object.entries(topology.servers).flatMap(([uuid, server]) =>
      server !== 'expelled' && sets.has(server.replicaset_uuid)
        ? [[uuid, { ...server, uri: `${uuid}${PORT}`, http_uri: `${uuid}${PORT}` }] as const]
        : [],
    );
    const replicasets = Object.entries(topology.replicasets).filter(([uuid]) => sets.has(uuid));
    const sections = {
      topology: {
        ...topology,
        servers: Object.fromEntries(servers),
        replicasets: Object.fromEntries(replicasets),
      },
      vshard_groups: {
        default: { bucket_count: assignment.at(-1)?.last, bootstrapped: true, assignment },
      },
      ...(version > 1 && { [BACKUP_SECTION]: { destination: DESTINATION, ...settings } }),
      [VERSION_SECTION]: version,
    };
    const meta = {
      version,
      checksum: String(version),
      time: new Date(clock.wallMs()).toISOString(),
    };
    return JSON.parse(JSON.stringify({ meta, sections })) as ClusterConfig;
  }
}
