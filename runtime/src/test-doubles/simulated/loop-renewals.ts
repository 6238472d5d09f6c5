/**
 * Renews leases on the caller's event loop instead of in a worker thread, with a separate state provider client. Tests
 * and simulations use it.
 */

import type { Position } from '../../contract/instance-status.ts';
import type {
  LeaseRenewals,
  RenewalTarget,
  RenewalTask,
  StartedRenewals,
} from '../../failover/lease/lease-renewals.ts';
import { PublishedRenewals } from '../../failover/lease/published-renewals.ts';
import { runRenewals } from '../../failover/lease/renewal-loop.ts';
import type { Clock } from '../../foundation/clock.ts';
import type { Random } from '../../foundation/random.ts';
import type { StateProvider } from '../../state-provider/state-provider.ts';

export interface LoopRenewalsOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly openProvider: () => StateProvider;
}

export class LoopRenewals implements LeaseRenewals {
  readonly #options: LoopRenewalsOptions;

  constructor(options: LoopRenewalsOptions) {
    this.#options = options;
  }

  start(target: RenewalTarget): StartedRenewals {
    return new RenewalsOnLoop(this.#options, target);
  }
}

class RenewalsOnLoop extends PublishedRenewals {
  readonly #ended: Promise<void>;
  readonly #stopping = new AbortController();
  #give: (task: RenewalTask | undefined) => void = () => undefined;
  #permittedUntilMs = 0;
  #acknowledged: Position | undefined;

  constructor(options: LoopRenewalsOptions, target: RenewalTarget) {
    super();
    const provider = options.openProvider();
    const given = new Promise<RenewalTask | undefined>((resolve) => {
      this.#give = resolve;
    });
    const running = runRenewals(
      {
        ...options,
        provider,
        target,
        given,
        permittedUntilMs: () => this.#permittedUntilMs,
        acknowledged: () => this.#acknowledged,
        publish: (news) => this.receive(news),
      },
      this.#stopping.signal,
    );
    this.#ended = running.finally(() => provider.close());
  }

  permit(untilMs: number, acknowledged?: Position): void {
    this.#acknowledged = acknowledged;
    this.#permittedUntilMs = untilMs;
  }

  stop(): Promise<void> {
    this.#stopping.abort();
    this.#give(undefined);
    return this.#ended;
  }

  protected give(task: RenewalTask): void {
    this.#give(task);
  }

  /** There are no undelivered updates to fetch, because on the same thread each one is delivered as it is published. */
  protected catchUp(): void {}
}
