/** Runs the bucket service and the bank role in one process, wired as in `replica-set-services.ts`. */
import type { BucketRange } from '../../../runtime/src/contract/cluster-config.ts';
import { ClusterError } from '../../../runtime/src/foundation/errors.ts';
import { type Logger, silentLogger } from '../../../runtime/src/foundation/logger.ts';
import { callPeer } from '../../../runtime/src/net/peer-method.ts';
import type { InternalHandlers } from '../../../runtime/src/net/peers.ts';
import type { RoleContext } from '../../../runtime/src/roles/api/role-context.ts';
import { RoleHost } from '../../../runtime/src/roles/role-host.ts';
import {
  BucketService,
  type BucketServiceOptions,
} from '../../../runtime/src/sharding/buckets/bucket-service.ts';
import {
  atomic,
  createSpace,
  openSpace,
} from '../../../runtime/src/sharding/spaces/space-access.ts';
import { BANK, bankRole } from '../../bank/bank.ts';
import type { Machine, MoreServices, ProcessParts } from '../cluster/cluster-machine.ts';
import type { BucketPlanting } from './bucket-bugs.ts';
import { SHELVES, shelvesRole } from './shelves.ts';
import { withWritableCopies } from './writable-copies.ts';

export interface BankProcessOptions {
  readonly machine: Machine;
  readonly parts: ProcessParts;
  readonly replicaSets: readonly string[];
  readonly assignment: readonly BucketRange[];
  readonly planting: BucketPlanting;
  /** Whether buckets are copied while they are writable. The process then also runs the role of `shelves.ts`. */
  readonly copiesWritable: boolean;
  /** Called with the logged reason whenever the bucket service ends an abandoned transfer, for the run's statistics. */
  readonly count: (reason: string) => void;
}

const CALL_MS = 2000;
/**
 * To test leaders whose config is outdated, the leader of every even-numbered term starts with a config that lacks the
 * other replica sets. It gets the current config after this many milliseconds.
 */
const BEHIND_MS = 300;
const RETRY_MS = 50;

export class BankProcess implements MoreServices {
  readonly #options: BankProcessOptions;
  readonly #buckets: BucketService;
  readonly #roles: RoleHost;
  #isApplying = false;
  #isDue = false;
  #leadsSinceMs: number | undefined;

  constructor(options: BankProcessOptions) {
    this.#options = options;
    const { machine, parts, replicaSets, assignment } = options;
    const { clock, peers, storage, failover } = parts;
    const { replicaSetUuid, random } = machine;
    const { changed: planted = asItIs } = options.planting;
    const changed = (given: BucketServiceOptions): BucketServiceOptions =>
      planted(options.copiesWritable ? withWritableCopies(given, options.count) : given);
    this.#buckets = new BucketService(
      changed({
        clock,
        random,
        storage,
        replicaSetUuid,
        logger: reasonsTo(options.count),
        roles: () => this.#roles,
        leaderOf: (uuid) => failover.leaderOf(uuid),
        callLeader: async (to, method, body, signal) => {
          const leader = failover.leaderOf(to);
          if (leader === undefined) throw new ClusterError('NO_LEADER');
          const limits = { timeoutMs: CALL_MS, ...(signal === undefined ? {} : { signal }) };
          return callPeer(peers, leader.uuid, method, body, limits);
        },
        otherReplicaSets: () =>
          this.#isBehind ? [] : replicaSets.filter((uuid) => uuid !== replicaSetUuid),
        isConfigNewest: async () => !this.#isBehind,
        isLocked: () => false,
        hasWeight: () => true,
      }),
    );
    const rows = () => this.#buckets.storage;
    this.#roles = new RoleHost({
      roles: [
        shelvesRole,
        bankRole({ clock, createBuckets: () => this.#buckets.createAssigned(assignment) }),
      ],
      clock,
      logger: silentLogger,
      makeContext: ({ signal }) =>
        ({
          signal,
          space: (name) => openSpace(rows(), name),
          atomic: (work, options) => atomic(rows(), work, options),
          createSpace: (definition) => createSpace(rows(), definition),
        }) as RoleContext,
      onApplied: () => this.#buckets.leadershipChanged(),
    });
  }

  handlers(): InternalHandlers {
    const { handlers = asItIs } = this.#options.planting;
    return handlers(this.#buckets.handlers());
  }

  async run(): Promise<void> {
    await this.#buckets.run(new AbortController().signal);
  }

  get #isBehind(): boolean {
    const { clock, failover } = this.#options.parts;
    const term = failover.leaderOf(this.#options.machine.replicaSetUuid)?.term ?? 0;
    const nowMs = clock.monotonicMs();
    return term % 2 === 0 && nowMs - (this.#leadsSinceMs ?? nowMs) < BEHIND_MS;
  }

  leadershipChanged(): void {
    const { storage, clock } = this.#options.parts;
    if (storage.isWritable) this.#leadsSinceMs ??= clock.monotonicMs();
    else this.#leadsSinceMs = undefined;
    this.#buckets.leadershipChanged();
    this.#isDue = true;
    if (!this.#isApplying) void this.#apply();
  }

  drain(): Promise<void> {
    return this.#buckets.drain();
  }

  letIn(): void {
    this.#buckets.letIn();
  }

  /** Applies the roles, one attempt at a time, and retries after a failure. */
  async #apply(): Promise<void> {
    const { storage, clock } = this.#options.parts;
    this.#isApplying = true;
    while (this.#isDue) {
      this.#isDue = false;
      const asked = this.#options.copiesWritable ? [SHELVES, BANK] : [BANK];
      const goal = { sections: {}, asked, isLeader: storage.isWritable };
      if ((await this.#roles.apply(goal)) === undefined) continue;
      await clock.sleep(RETRY_MS);
      this.#isDue = true;
    }
    this.#isApplying = false;
  }
}

function asItIs<T>(what: T): T {
  return what;
}

function reasonsTo(count: (reason: string) => void): Logger {
  return {
    ...silentLogger,
    debug: (fields: unknown) => {
      const { reason } = fields as { readonly reason?: string };
      if (reason !== undefined) count(reason);
    },
  };
}
