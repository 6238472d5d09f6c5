/** The parent process of a simulated instance. When the instance dies, it runs the real release of its leases and lock. */
import type { StateProviderConfig } from '../../../../runtime/src/contract/cluster-config.ts';
import type { Held, LauncherConnection } from '../../../../runtime/src/launcher/held.ts';
import type { Records } from '../../../../runtime/src/launcher/records.ts';
import { releaseHeld, releaseLimitMs } from '../../../../runtime/src/launcher/release.ts';
import type { StateProvider } from '../../../../runtime/src/state-provider/state-provider.ts';
import type { VirtualProcess } from '../process.ts';

export class Launcher implements LauncherConnection {
  readonly process: VirtualProcess;
  readonly #connect: (config: StateProviderConfig) => StateProvider;
  #held: Held | undefined;

  constructor(process: VirtualProcess, connect: (config: StateProviderConfig) => StateProvider) {
    this.process = process;
    this.#connect = connect;
  }

  report(held: Held): void {
    this.#held = held;
  }

  /** A simulated launcher never dies before its instance. */
  onGone(): void {}

  /** Resolves to whether the dead instance had reported a lease or the lock, and all of them are released. */
  async release(wasSignalled: boolean, signal: AbortSignal): Promise<boolean> {
    const held = this.#held;
    if (held?.provider == null || (held.leases.length === 0 && !held.lock)) return false;
    const records = recordsOf(this.#connect(byAddress(held.provider, held.addresses)));
    const limitMs = releaseLimitMs(wasSignalled);
    return (
      (await releaseHeld(held, { records, clock: this.process.clock, limitMs, signal })).length ===
      0
    );
  }
}

/** The real launcher tries the known addresses first. */
function byAddress(config: StateProviderConfig, addresses: Held['addresses']): StateProviderConfig {
  if (config.kind !== 'etcd') return config;
  const endpoints = config.endpoints.map((endpoint) =>
    endpoint.replace(/(?<=\/\/)[^:/]+/, (host) => addresses?.[host] ?? host),
  );
  return { ...config, endpoints };
}

function recordsOf(provider: StateProvider): Records {
  return {
    read: async (key, call) => (await provider.get(key, call))?.value,
    async replace(key, was, value, call) {
      const entry = await provider.get(key, call);
      if (entry?.value !== was) return false;
      const outcome = await provider.transact(
        { compare: [entry], writes: [{ kind: 'put', key, value }] },
        call,
      );
      return outcome.kind === 'applied';
    },
  };
}
