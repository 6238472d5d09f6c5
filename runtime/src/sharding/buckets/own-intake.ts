/** Observes this replica set's capacity to receive buckets. The members tell each other their limits by gossip. */
import type { Usage } from '../../contract/capacity/capacity.ts';
import type { Server, Topology } from '../../contract/cluster-config.ts';
import type { Membership } from '../../membership/membership.ts';
import type { StorageFigures } from '../../replication/storage-figures.ts';
import type { VolumeNeed } from '../../replication/store/volume-use.ts';
import { copiesNeeded, type Intake, RECEIVING_SHARE_MAX, type Room } from '../core/intake.ts';

export interface OwnIntakeOptions {
  /** The name of this instance. */
  readonly name: string;
  readonly replicaSetUuid: string;
  readonly memoryBytes: number;
  readonly membership: Membership;
  readonly topology: () => Topology;
  readonly figures: () => Pick<StorageFigures, 'memoryLiveBytes' | 'memoryUsedBytes' | 'followers'>;
  readonly shardedShare: () => number;
  readonly volume: () => (Usage & VolumeNeed & { readonly totalBytes: number }) | undefined;
}

/** The gossip key of `memtx_memory`. A member that does not advertise it is assumed to have its leader's limit. */
const LIMIT_KEY = 'memtx';
/** The gossip key of the volume's size in MiB, with the same default. */
const VOLUME_KEY = 'vol';
const MIB = 1024 ** 2;

/** The size is rounded, because some file systems report one that changes with every write. */
export function advertiseVolume(membership: Membership, totalBytes: number): void {
  if (Number.isFinite(totalBytes))
    membership.setPayload(VOLUME_KEY, String(Number((totalBytes / MIB).toPrecision(3))));
}

interface Members {
  readonly topology: Topology;
  readonly copiesNeeded: number;
  readonly smallest: Room['smallest'];
  readonly volumes: readonly Room['smallest'][];
}

export class OwnIntake {
  readonly #options: OwnIntakeOptions;
  /** This is cached because every chunk of a transfer needs it, and finding it reads the whole topology. */
  #members: Members | undefined;

  constructor(options: OwnIntakeOptions) {
    this.#options = options;
    options.membership.setPayload(LIMIT_KEY, String(options.memoryBytes));
    options.membership.onChange(() => {
      this.#members = undefined;
    });
  }

  /** The result is meaningful only on the leader. */
  observe(): Intake {
    const { figures, shardedShare, memoryBytes: limitBytes } = this.#options;
    const topology = this.#options.topology();
    if (this.#members?.topology !== topology) this.#members = this.#findMembers(topology);
    const { copiesNeeded: needed, smallest } = this.#members;
    const { memoryLiveBytes: liveBytes, memoryUsedBytes: usedBytes, followers } = figures();
    const copies = 1 + followers.filter(({ isInSync }) => isInSync).length;
    const common = { copies, copiesNeeded: needed, ...this.#observeDisk(this.#members) };
    if (!Number.isFinite(limitBytes)) return common;
    const shardedBytes = Math.round(liveBytes * shardedShare());
    const memory = { liveBytes, usedBytes, limitBytes, shardedBytes, smallest };
    return { ...common, memory };
  }

  #observeDisk({ volumes }: Members): Pick<Intake, 'disk'> {
    const { name } = this.#options;
    const volume = this.#options.volume();
    if (volume === undefined) return {};
    const { liveBytes, shardedBytes, used: usedBytes, limit: limitBytes, totalBytes } = volume;
    // Only a part of a large shared disk counts as `limitBytes`. The data may outgrow that part while there is room.
    const isShort = usedBytes > RECEIVING_SHARE_MAX * limitBytes;
    const smallest = isShort
      ? { name, limitBytes }
      : smallestOf({ name, limitBytes: totalBytes }, volumes);
    return { disk: { liveBytes, usedBytes, limitBytes, shardedBytes, smallest } };
  }

  #findMembers(topology: Topology): Members {
    const { name, replicaSetUuid, memoryBytes, membership } = this.#options;
    const members = Object.values(topology.servers).filter(
      (server): server is Server =>
        server !== 'expelled' && server.replicaset_uuid === replicaSetUuid,
    );
    const heard = membership.entries();
    const limitsOf = (key: string, unit: number): Room['smallest'][] =>
      members
        .filter(({ alias, disabled }) => !disabled && alias !== name)
        .map(({ alias, uri }) => ({
          name: alias,
          limitBytes: unit * Number(heard.find((entry) => entry.uri === uri)?.payload[key]),
        }))
        .filter(({ limitBytes }) => limitBytes > 0);
    return {
      topology,
      copiesNeeded: copiesNeeded(members),
      smallest: smallestOf({ name, limitBytes: memoryBytes }, limitsOf(LIMIT_KEY, 1)),
      volumes: limitsOf(VOLUME_KEY, MIB),
    };
  }
}

function smallestOf(own: Room['smallest'], others: readonly Room['smallest'][]): Room['smallest'] {
  return others.reduce((least, one) => (one.limitBytes < least.limitBytes ? one : least), own);
}
