/** The kept versions of the config. Those that this instance missed, because it joined later or was down, come from peers. */
import { z } from 'zod';
import type { ConfigService } from '../../config/config-service.ts';
import { HISTORY_KEPT } from '../../config/config-store.ts';
import { enabledParticipants, topologyOf } from '../../config/core/read-sections.ts';
import { type ClusterConfig, clusterConfigSchema } from '../../contract/cluster-config.ts';
import type { InternalHandler, InternalHandlers, Peers } from '../../net/peers.ts';

const LIST_TIMEOUT_MS = 1000;
const FETCH_TIMEOUT_MS = 5000;
const versionsSchema = z.array(z.int());

interface Options {
  readonly uuid: string;
  readonly config: ConfigService;
  readonly peers: Peers;
}

export class ConfigVersions {
  readonly #options: Options;
  #fetched: readonly ClusterConfig[] = [];

  constructor(options: Options) {
    this.#options = options;
  }

  handlers(): InternalHandlers {
    const { config } = this.#options;
    return new Map<string, InternalHandler>([
      ['config.versions', async () => (await config.history()).map(({ meta }) => meta.version)],
      [
        'config.history',
        async (body) => {
          const wanted = versionsSchema.parse(body);
          return (await config.history()).filter(({ meta }) => wanted.includes(meta.version));
        },
      ],
    ]);
  }

  /** Newest first, beginning with `active`. */
  async list(active: ClusterConfig): Promise<readonly ClusterConfig[]> {
    const newest = active.meta.version;
    const kept = Array.from({ length: Math.min(HISTORY_KEPT, newest) }, (_, age) => newest - age);
    const stored = [...(await this.#options.config.history()), active];
    const known = new Map([...this.#fetched, ...stored].map((one) => [one.meta.version, one]));
    const missing = (): number[] => kept.filter((version) => !known.has(version));
    for (const { address, versions } of missing().length === 0 ? [] : await this.#offers(active)) {
      const wanted = missing().filter((version) => versions.includes(version));
      for (const one of await this.#fetch(address, wanted)) known.set(one.meta.version, one);
    }
    const all = kept.flatMap((version) => known.get(version) ?? []);
    this.#fetched = all.filter((one) => !stored.includes(one));
    return all;
  }

  /** A peer that is down, or too old to know the method, offers nothing. */
  #offers(active: ClusterConfig): Promise<{ address: string; versions: number[] }[]> {
    const { uuid, peers } = this.#options;
    const others = enabledParticipants(topologyOf(active)).filter((peer) => peer.uuid !== uuid);
    const offers = others.map(async ({ httpUri: address }) => {
      const answer = await peers
        .call(address, 'config.versions', {}, { timeoutMs: LIST_TIMEOUT_MS })
        .catch(() => []);
      return { address, versions: versionsSchema.safeParse(answer).data ?? [] };
    });
    return Promise.all(offers);
  }

  async #fetch(address: string, versions: number[]): Promise<readonly ClusterConfig[]> {
    if (versions.length === 0) return [];
    const answer = await this.#options.peers
      .call(address, 'config.history', versions, { timeoutMs: FETCH_TIMEOUT_MS })
      .catch(() => []);
    return z.array(clusterConfigSchema).safeParse(answer).data ?? [];
  }
}
