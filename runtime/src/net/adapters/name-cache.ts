/**
 * Caches the DNS addresses of peers, so that a slow or unresponsive name server delays only the first lookup of a name.
 *
 * The system resolver can block for seconds, and uses the same small thread pool as WAL fsyncs. At most one lookup per
 * name is therefore in flight, and a cached address is used if a fresh one does not arrive quickly. A caller that
 * cannot connect must call `forget`, because a restarted pod has a new address.
 */
import { type LookupAddress, type LookupOptions, promises } from 'node:dns';
import { setTimeout as sleep } from 'node:timers/promises';
import { timerMs } from '../../foundation/timer-delay.ts';
import type { PodAddresses } from '../pod-addresses.ts';

type Callback = (
  error: NodeJS.ErrnoException | null,
  address: string | LookupAddress[],
  family?: number,
) => void;
type Resolve = (name: string) => Promise<readonly LookupAddress[]>;

interface Known {
  readonly addresses: readonly LookupAddress[];
  readonly atMs: number;
}

export interface NameCacheOptions {
  /** The addresses that the operator has reported, which take precedence over DNS. */
  readonly pods?: PodAddresses | undefined;
  /** Default: the system resolver. */
  readonly resolve?: Resolve;
  /** How long a cached address is used without a new lookup. */
  readonly freshMs?: number;
  /** How long to wait for a new lookup before falling back to a stale address. */
  readonly patienceMs?: number;
}

export class NameCache {
  readonly #pods: PodAddresses | undefined;
  readonly #resolve: Resolve;
  readonly #freshMs: number;
  readonly #patienceMs: number;
  readonly #known = new Map<string, Known>();
  readonly #asking = new Map<string, Promise<readonly LookupAddress[]>>();

  constructor(options: NameCacheOptions = {}) {
    this.#pods = options.pods;
    this.#resolve = options.resolve ?? ((name) => promises.lookup(name, { all: true }));
    this.#freshMs = options.freshMs ?? 5000;
    this.#patienceMs = options.patienceMs ?? 100;
  }

  /** A replacement for the `lookup` option of `net.connect`. */
  readonly lookup = (name: string, options: LookupOptions, callback: Callback): void => {
    this.addresses(name).then(
      (found) => answer(found, options, callback),
      (error: unknown) => callback(error as NodeJS.ErrnoException, []),
    );
  };

  async addresses(name: string): Promise<readonly LookupAddress[]> {
    const reported = this.#pods?.find(name);
    if (reported !== undefined) {
      // The cached address is dropped, because it may be that of the previous pod with this name.
      this.forget(name);
      return [reported];
    }
    const known = this.#known.get(name);
    if (known !== undefined && performance.now() - known.atMs < this.#freshMs)
      return known.addresses;
    const asked = this.#ask(name);
    const last = this.#pods?.last(name);
    const stale = known?.addresses ?? (last && [last]);
    if (stale === undefined) return asked;
    const patience = sleep(timerMs(this.#patienceMs), stale, { ref: false });
    return Promise.race([last === undefined ? asked : asked.catch(() => stale), patience]);
  }

  /** Drops the cached address, because it may have changed. */
  forget(name: string): void {
    this.#known.delete(name);
  }

  #ask(name: string): Promise<readonly LookupAddress[]> {
    const asking = this.#asking.get(name);
    if (asking !== undefined) return asking;
    const asked = this.#resolve(name)
      .then(
        (addresses) => {
          this.#known.set(name, { addresses, atMs: performance.now() });
          if (addresses[0] !== undefined) this.#pods?.resolved(name, addresses[0].address);
          return addresses;
        },
        (error: unknown) => {
          this.#known.delete(name);
          throw error;
        },
      )
      .finally(() => this.#asking.delete(name));
    // This prevents an unhandled rejection if every caller has already fallen back to a stale address.
    asked.catch(() => undefined);
    this.#asking.set(name, asked);
    return asked;
  }
}

function answer(found: readonly LookupAddress[], options: LookupOptions, callback: Callback): void {
  if (options.all === true) {
    callback(null, [...found]);
    return;
  }
  const [first] = found;
  if (first === undefined)
    callback(Object.assign(new Error('no address'), { code: 'ENOTFOUND' }), []);
  else callback(null, first.address, first.family);
}
