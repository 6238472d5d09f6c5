/**
 * Creates the client for the state provider that the cluster config names.
 *
 * Only the needed client is loaded, because the etcd client is by far the largest package of an instance. The thread
 * that renews the leader's lease also calls this module after each leader change, and would load a second copy.
 */
import { flushCompileCache } from 'node:module';
import type { StateProviderConfig } from '../../contract/cluster-config.ts';
import {
  type KnownAddresses,
  type ProviderCallOptions,
  type ProviderChange,
  type ProviderEntry,
  ProviderError,
  type ProviderListing,
  type ProviderOutcome,
  type ProviderPlace,
  type ProviderTransaction,
  type StateProvider,
} from '../state-provider.ts';

export function createStateProvider(
  config: StateProviderConfig,
  tlsDir?: string,
  addresses?: KnownAddresses,
): StateProvider {
  return new LoadingStateProvider(open(config, tlsDir, addresses).finally(flushCompileCache));
}

async function open(
  config: StateProviderConfig,
  tlsDir: string | undefined,
  addresses: KnownAddresses | undefined,
): Promise<StateProvider> {
  if (config.kind === 'stateboard') {
    const { StateboardStateProvider } = await import('./stateboard/stateboard-state-provider.ts');
    return new StateboardStateProvider({ ...config, tlsDir });
  }
  const { EtcdStateProvider } = await import('./etcd/etcd-state-provider.ts');
  const { endpoints, prefix, username, password } = config;
  return new EtcdStateProvider({
    endpoints,
    prefix,
    tlsDir,
    addresses,
    ...(username === undefined ? {} : { username }),
    ...(password === undefined ? {} : { password }),
  });
}

/**
 * Wraps a state provider client whose module is still being imported, and makes each call wait for the import. If the
 * import fails, calls reject with the error kind `refused`, since nothing was sent.
 */
class LoadingStateProvider implements StateProvider {
  readonly #client: Promise<StateProvider>;

  constructor(client: Promise<StateProvider>) {
    this.#client = client.catch((cause: unknown) => {
      const why = cause instanceof Error ? cause.message : String(cause);
      throw new ProviderError(
        'refused',
        `the client of the state provider cannot be loaded: ${why}`,
        { cause },
      );
    });
    // A failure to load is reported by each call. This handler prevents an unhandled rejection if there is no call.
    this.#client.catch(() => undefined);
  }

  async get(key: string, options: ProviderCallOptions): Promise<ProviderEntry | undefined> {
    return (await this.#client).get(key, options);
  }

  async list(
    prefix: string | readonly string[],
    options: ProviderCallOptions,
  ): Promise<ProviderListing> {
    return (await this.#client).list(prefix, options);
  }

  async transact(
    transaction: ProviderTransaction,
    options: ProviderCallOptions,
  ): Promise<ProviderOutcome> {
    return (await this.#client).transact(transaction, options);
  }

  async watch(
    prefix: string,
    fromRevision: number,
    onChanges: (changes: readonly ProviderChange[]) => void,
    signal: AbortSignal,
  ): Promise<void> {
    return (await this.#client).watch(prefix, fromRevision, onChanges, signal);
  }

  async placeOf(revision: number): Promise<ProviderPlace> {
    return (await this.#client).placeOf(revision);
  }

  async revisionAt(place: ProviderPlace): Promise<number> {
    return (await this.#client).revisionAt(place);
  }

  async check(options: ProviderCallOptions): Promise<readonly string[]> {
    const client = await this.#client.catch(() => undefined);
    return (await client?.check?.(options)) ?? [];
  }

  reconfigure(config: StateProviderConfig): void {
    // A failure to load the client is ignored here, because every other call reports it.
    this.#client.then((client) => client.reconfigure?.(config)).catch(() => undefined);
  }

  async close(): Promise<void> {
    const client = await this.#client.catch(() => undefined);
    await client?.close();
  }
}
