/**
 * The warning that a replica set may have lost acknowledged writes, which stays until a person dismisses it.
 *
 * Each member keeps two terms in `possible-loss.json`: the last one that began with a possible loss, and the last one
 * whose loss was dismissed. Both only rise, so members merge them by taking the maximum. A member that shows a warning
 * exchanges them with the others, so that a new member learns of the loss, and an absent one of the dismissal.
 */
import { nameIn } from '../../config/core/topology/names.ts';
import type { Topology } from '../../contract/cluster-config.ts';
import type { InstanceIdentity } from '../../contract/identity.ts';
import { type RaisedIssue, raise } from '../../contract/issues/issue-codes.ts';
import { Exclusive } from '../../foundation/async/exclusive.ts';
import { WakeUp } from '../../foundation/async/wake-up.ts';
import type { Clock } from '../../foundation/clock.ts';
import type { Peers } from '../../net/peers.ts';
import type { ForcedPromotions } from '../../replication/forced-promotions.ts';
import type { Disk } from '../../storage/disk.ts';
import { JsonFile } from '../../storage/small-files/json-file.ts';
import { type LossTerms, lossTermsSchema } from '../peer-methods.ts';
import { exchangeLosses, NO_LOSS } from './dismiss-loss.ts';

/** Damage loses nothing, because any member that shows the warning sends it again. */
const FILE = new JsonFile<LossTerms & { readonly v?: 1 }>('possible-loss.json', {
  schema: lossTermsSchema,
  ifDamaged: 'never-fail',
});
const EXCHANGE_MS = 5000;

interface LossWarningOptions {
  readonly identity: Pick<InstanceIdentity, 'uuid'>;
  readonly clock: Clock;
  readonly disk: Disk;
  readonly peers: Peers;
  /** Whether the replica set has writes to lose, which a plain router has not. Default: true. */
  readonly storesData?: (() => boolean) | undefined;
}

export class LossWarning {
  readonly #options: LossWarningOptions;
  readonly #writes = new Exclusive();
  readonly #wakeUp: WakeUp;
  #terms = NO_LOSS;
  #forced: ForcedPromotions | undefined;
  #set: { readonly topology: Topology; readonly uuid: string } | undefined;

  constructor(options: LossWarningOptions) {
    this.#options = options;
    this.#wakeUp = new WakeUp(options.clock);
  }

  /** A dismissal also ends the issues of the forced promotions up to its term. */
  async open(forced: ForcedPromotions): Promise<void> {
    this.#forced = forced;
    forced.onLearn = () => this.#wakeUp.wake();
    this.#terms = (await FILE.read(this.#options.disk)) ?? this.#terms;
  }

  configure(topology: Topology): void {
    const own = topology.servers[this.#options.identity.uuid];
    if (typeof own === 'object') this.#set = { topology, uuid: own.replicaset_uuid };
    this.#wakeUp.wake();
  }

  get lossTerm(): number {
    return this.#terms.lossTerm;
  }

  /** Durably records that `term` may have begun without some acknowledged writes. */
  async raise(term: number): Promise<void> {
    if (term > this.#terms.lossTerm && this.#storesData)
      await this.merge({ ...NO_LOSS, lossTerm: term });
  }

  /** Merges another member's terms. In the result, `shownTerm` is the term of the newest loss with an issue, or 0. */
  merge(other: LossTerms): Promise<LossTerms & { readonly shownTerm: number }> {
    return this.#writes.run(async () => {
      const lossTerm = Math.max(this.#terms.lossTerm, other.lossTerm);
      const dismissedTerm = Math.max(this.#terms.dismissedTerm, other.dismissedTerm);
      if (lossTerm > this.#terms.lossTerm || dismissedTerm > this.#terms.dismissedTerm) {
        await FILE.write(this.#options.disk, { v: 1, lossTerm, dismissedTerm });
        this.#terms = { lossTerm, dismissedTerm };
        this.#wakeUp.wake();
      }
      return { ...this.#terms, shownTerm: this.#shownTerm };
    });
  }

  issues(): readonly RaisedIssue[] {
    if (this.#set === undefined || this.#shownTerm === 0) return [];
    const { topology, uuid } = this.#set;
    const { lossTerm, dismissedTerm } = this.#terms;
    // A name that is ambiguous, or that a shell would change, is replaced with the UUID.
    const name = /^\w[\w.-]*$/.exec(nameIn(topology)(uuid))?.[0] ?? uuid;
    const advice = `Check the data, then run "tonearm failover dismiss-loss ${name}" to clear this issue.`;
    const issues = [...(this.#forced?.issues(dismissedTerm) ?? [])];
    if (lossTerm > dismissedTerm) {
      const message = `Before term ${lossTerm}, no member of replica set ${name} was certain to have its whole WAL, as after a power cut or a restore of older volumes. The instance with the longest WAL became the leader; the most recent writes may be missing.`;
      issues.push(raise('critical', 'lost-tail', message));
    }
    return issues.map((issue) => ({ ...issue, message: `${issue.message} ${advice}` }));
  }

  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const set = this.#shownTerm > 0 && this.#storesData ? this.#set : undefined;
      if (set !== undefined) {
        const request = { replicaSetUuid: set.uuid, ...this.#terms };
        const members = await exchangeLosses(this.#options.peers, set.topology, request, signal);
        for (const { reply } of members) await this.merge(reply ?? NO_LOSS);
      }
      await this.#wakeUp.sleep(set === undefined ? Number.POSITIVE_INFINITY : EXCHANGE_MS, signal);
    }
  }

  get #shownTerm(): number {
    const term = Math.max(this.#terms.lossTerm, this.#forced?.recordedTerm ?? 0);
    return term > this.#terms.dismissedTerm ? term : 0;
  }

  get #storesData(): boolean {
    return this.#options.storesData?.() ?? true;
  }
}
