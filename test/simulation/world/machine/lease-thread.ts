/** Runs the real renewal loop as a simulated thread, which goes on while the instance's event loop is blocked. */
import type { Position } from '../../../../runtime/src/contract/instance-status.ts';
import type {
  RenewalTarget,
  RenewalTask,
} from '../../../../runtime/src/failover/lease/lease-renewals.ts';
import { PublishedRenewals } from '../../../../runtime/src/failover/lease/published-renewals.ts';
import {
  type RenewalNews,
  runRenewals,
} from '../../../../runtime/src/failover/lease/renewal-loop.ts';
import type { StateProvider } from '../../../../runtime/src/state-provider/state-provider.ts';
import type { VirtualProcess } from '../process.ts';

/** A real thread loads its code first, while the main loop renews the lease. */
const START_MS_MAX = 500;

export class LeaseThread extends PublishedRenewals {
  readonly #thread: VirtualProcess;
  readonly #given = Promise.withResolvers<RenewalTask>();
  readonly #unread: RenewalNews[] = [];
  #permittedUntilMs = 0;
  #acknowledged: Position | undefined;

  constructor(
    main: VirtualProcess,
    thread: VirtualProcess,
    provider: StateProvider,
    target: RenewalTarget,
  ) {
    super();
    this.#thread = thread;
    const { clock, random } = thread;
    const publish = (news: RenewalNews): void => {
      this.#unread.push(news);
      main.after(0, () => this.catchUp());
    };
    const permittedUntilMs = (): number => this.#permittedUntilMs;
    const options = {
      provider,
      clock,
      random,
      target,
      given: this.#given.promise,
      permittedUntilMs,
      acknowledged: () => this.#acknowledged,
      publish,
    };
    thread.after(
      random.fraction() * START_MS_MAX,
      () => void runRenewals(options, new AbortController().signal),
    );
  }

  permit(untilMs: number, acknowledged?: Position): void {
    this.#acknowledged = acknowledged;
    this.#permittedUntilMs = untilMs;
  }

  async stop(): Promise<void> {
    this.#thread.kill();
    this.catchUp();
  }

  protected give(task: RenewalTask): void {
    this.#thread.after(0, () => this.#given.resolve(task));
  }

  protected catchUp(): void {
    if (this.#unread.length > 0) for (const news of this.#unread.splice(0)) this.receive(news);
  }
}
