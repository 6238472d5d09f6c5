/**
 * Records the failed logins of all ports. It also throttles clients that send a wrong cluster cookie (the cluster's
 * shared secret), or a wrong password on the binary protocol port.
 *
 * Throttling applies only after a password has been found to be wrong. A correct password is never delayed or rejected,
 * because other instances and applications may share an IP address with a client that keeps failing.
 */
import type { Events } from '../events/events.ts';
import { WakeUp } from '../foundation/async/wake-up.ts';
import type { Clock } from '../foundation/clock.ts';
import type { Logger } from '../foundation/logger.ts';
import {
  FAILURES_PER_ADDRESS,
  type FailedLogin,
  LOGIN_WINDOW_MS,
  type LoginProtocol,
  LoginWindow,
} from './core/login-window.ts';

interface Options {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly record: Events['record'];
}

export interface Throttled {
  /** The error message for the client, which says that it has exceeded the limit of failed logins. */
  readonly message: string;
  readonly waitSeconds: number;
  /** Resolves when the throttling delay is over. The caller waits for it before it rejects the login. */
  readonly delay: Promise<void>;
}

/**
 * How long the rejection of a throttled login is delayed. This is shorter than clients' handshake timeouts, so that
 * they still learn that the password is wrong.
 */
const DELAY_MS = 500;
const NAME_LENGTH_MAX = 128;

const ROUTES: Readonly<Record<LoginProtocol, string>> = {
  http: 'over HTTP',
  binary: 'on the binary port',
  peer: 'in an internal call. This is expected while the cluster cookie is being rotated',
};

export class FailedLogins {
  readonly #options: Options;
  readonly #wakeUp: WakeUp;
  readonly #totals: Record<LoginProtocol, number> = { http: 0, binary: 0, peer: 0 };
  #window = new LoginWindow();
  /** When the current one-minute window for counting failures ends. It is undefined until a failure starts one. */
  #endsMs: number | undefined;

  constructor(options: Options) {
    this.#options = options;
    this.#wakeUp = new WakeUp(options.clock);
  }

  /** The failures by protocol since the process started. */
  get totals(): Readonly<Record<LoginProtocol, number>> {
    return this.#totals;
  }

  record(failed: FailedLogin): void {
    const login = { ...failed, username: failed.username.slice(0, NAME_LENGTH_MAX) };
    this.#totals[login.protocol] += 1;
    if (!this.#current().admitsEvent(login)) return;
    const { username, address, protocol } = login;
    this.#options.logger.warn(login, 'a login failed');
    this.#recordEvent(
      `A login as ${JSON.stringify(username)} from ${address} failed ${ROUTES[protocol]}`,
      login,
    );
  }

  /** Counts a failed login against its address. Returns undefined while the address is within its limit. */
  throttle(address: string): Throttled | undefined {
    if (!this.#current().exceedsLimit(address)) return undefined;
    const { clock } = this.#options;
    const leftMs = (this.#endsMs ?? 0) - clock.monotonicMs();
    return {
      message: `The limit of ${FAILURES_PER_ADDRESS} failed logins per minute from one address is exceeded. The right password is still accepted.`,
      waitSeconds: Math.max(1, Math.ceil(leftMs / 1000)),
      delay: clock.sleep(DELAY_MS),
    };
  }

  /** Runs until `signal` aborts, and ends each window for counting failed logins when its minute is over. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    while (!signal.aborted) {
      if (this.#endsMs === undefined) await this.#wakeUp.sleep(LOGIN_WINDOW_MS, signal);
      else {
        await clock.sleep(Math.max(0, this.#endsMs - clock.monotonicMs()), signal);
        this.endWindow();
      }
    }
  }

  /**
   * Ends the current counting window, and records how many failed logins in it got no event of their own. It must also
   * be called when the instance stops.
   */
  endWindow(): void {
    const count = this.#window.unrecorded;
    this.#window = new LoginWindow();
    this.#endsMs = undefined;
    if (count === 0) return;
    this.#options.logger.warn({ count }, 'more logins failed');
    const logins = count === 1 ? 'login' : 'logins';
    this.#recordEvent(`${count} more ${logins} failed within a minute`, { count });
  }

  #current(): LoginWindow {
    if (this.#endsMs === undefined) {
      this.#endsMs = this.#options.clock.monotonicMs() + LOGIN_WINDOW_MS;
      this.#wakeUp.wake();
    }
    return this.#window;
  }

  #recordEvent(message: string, details: Record<string, string | number>): void {
    const kind = 'auth.login_failed';
    this.#options.record({ kind, level: 'warning', actor: 'anonymous', message, details });
  }
}
