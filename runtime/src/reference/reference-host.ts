/** What the services of reference spaces need from their instance. */

import type { Capabilities } from '../contract/shared-capabilities.ts';
import type { Clock } from '../foundation/clock.ts';
import type { Logger } from '../foundation/logger.ts';
import type { PeerInput, PeerMethod, PeerReply } from '../net/peer-method.ts';
import type { StorageService } from '../replication/storage-service.ts';

export interface ReferenceHost {
  readonly replicaSetUuid: string;
  readonly storage: StorageService;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Default: every instance has all. */
  readonly capabilities?: Capabilities;
  /** Whether this replica set has the bucket of the reference key. */
  readonly isOwner: () => boolean;
  /** Whether this instance is the leader, and has applied its roles with `isLeader` true. */
  readonly isServing: () => boolean;
  /** Whether this replica set stores buckets, and the cluster is neither sealed nor a standby. */
  readonly mayCopy: () => boolean;
  /** Whether the current term may have begun without some acknowledged writes. */
  readonly followsLoss: () => boolean;
  /** Returns the other storages of the vshard group. */
  readonly others: () => readonly string[];
  readonly nameOf: (uuid: string) => string;
  readonly ask: <M extends PeerMethod>(
    replicaSetUuid: string,
    method: M,
    body: PeerInput<M>,
    options: { readonly timeoutMs: number; readonly signal?: AbortSignal | undefined },
  ) => Promise<PeerReply<M>>;
}
