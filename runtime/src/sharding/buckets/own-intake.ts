/** Observes this replica set's capacity to receive buckets. The members tell each other their memory limits by gossip. */
import type { Server, Topology } from '../../contract/cluster-config.ts';
import type { Membership } from '../../membership/membership.ts';
import type { StorageFigures } from '../../replication/storage-figures.ts';
import { copiesNeeded, type Intake, type IntakeMemory } from '../core/intake.ts';

export interface OwnIntakeOptions {
  /** The name of this instance. */
  readonly name: string;
  readonly replicaSetUuid: string;
  readonly memoryBytes: number;
  readonly membership: Membership;
  readonly topology: () => Topology;
  readonly figures: () => Pick<StorageFigures, 'memoryLiveBytes' | 'memoryUsedBytes' | 'followers'>;
  readonly shardedShare: () => number;
}

/** The gossip key of `memtx_memory`. A member that does not advertise it is assumed to have its leader's limit. */
const LIMIT_KEY = 'memtx';

interface Members {
  readonly topology: Topology;
  readonly copiesNeeded: number;
  readonly smallest: IntakeMemory['smallest'];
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
    if (!Number.isFinite(limitBytes)) return { copies, copiesNeeded: needed };
    const shardedBytes = Math.round(liveBytes * shardedShare());
    const memory = { liveBytes, usedBytes, limitBytes, shardedBytes, smallest };
    return { copies, copiesNeeded: needed, memory };
  }

  #findMembers(topology: Topology): Members {
    const { name, replicaSetUuid, memoryBytes, membership } = this.#options;
    const members = Object.values(topology.servers).filter(
      (server): server is Server =>
        server !== 'expelled' && server.replicaset_uuid === replicaSetUuid,
    );
    const heard = membership.entries();
    let smallest = { name, limitBytes: memoryBytes };
    for (const { alias, uri, disabled } of members) {
      const limitBytes = Number(heard.find((entry) => entry.uri === uri)?.payload[LIMIT_KEY]);
      if (!disabled && limitBytes > 0 && limitBytes < smallest.limitBytes)
        smallest = { name: alias, limitBytes };
    }
    return { topology, copiesNeeded: copiesNeeded(members), smallest };
  }
}
