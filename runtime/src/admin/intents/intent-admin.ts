/** Lists the intents and decisions of the whole cluster, and passes a person's verdict to the leader that has one. */
import type { IntentList, SettleIntent } from '../../contract/admin/intents.ts';
import type { Topology } from '../../contract/cluster-config.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { PeerError } from '../../net/peers.ts';
import type { RouterService } from '../../sharding/router/router-service.ts';
import { intentMethods } from './peer-methods.ts';

interface Options {
  readonly router: Pick<RouterService, 'ask' | 'nameOf'>;
  readonly topology: () => Topology;
  readonly storesBuckets: (roles: readonly string[]) => boolean;
  readonly hasSteps: () => boolean;
}

const LIST_MS = 2000;
const SETTLE_MS = 20_000;

export class IntentAdmin {
  readonly #options: Options;

  constructor(options: Options) {
    this.#options = options;
  }

  async list(bucketId: number | undefined): Promise<IntentList> {
    const { router, topology, storesBuckets, hasSteps } = this.#options;
    const places = Object.entries(topology().replicasets)
      .filter(([, { roles }]) => storesBuckets(roles))
      .map(([uuid, set]) => ({
        replicaSet: set.alias,
        replicaSetUuid: uuid,
        group: set.vshard_group,
      }))
      .toSorted((a, b) => (a.replicaSet < b.replicaSet ? -1 : 1));
    const replies = await Promise.all(
      places.map(async (place) => {
        const request = { replicaSetUuid: place.replicaSetUuid, bucketId: bucketId ?? null };
        const asked = router.ask(place.replicaSetUuid, intentMethods.list, request, LIST_MS);
        return { place, own: await asked.catch(asMissed) };
      }),
    );
    return {
      hasSteps: hasSteps(),
      intents: replies.flatMap(
        ({ place, own }) => own?.intents.map((one) => ({ ...place, ...one })) ?? [],
      ),
      decisions: replies.flatMap(
        ({ place, own }) => own?.decisions.map((one) => ({ ...place, ...one })) ?? [],
      ),
      missed: replies.flatMap(({ place, own }) => (own === undefined ? place.replicaSet : [])),
    };
  }

  async settle(request: SettleIntent): Promise<SettleIntent> {
    const { router, topology } = this.#options;
    const { replicaSetUuid } = request;
    if (topology().replicasets[replicaSetUuid] === undefined) {
      const message = `replicaSetUuid: there is no replica set ${replicaSetUuid}`;
      throw new ClusterError('NOT_FOUND', { field: 'replicaSetUuid', message });
    }
    try {
      await router.ask(replicaSetUuid, intentMethods.settle, request, SETTLE_MS);
      return request;
    } catch (cause) {
      if (!(cause instanceof PeerError)) throw cause;
      const message = `The leader of ${router.nameOf(replicaSetUuid)} did not respond. Run "tonearm intent list" to see what is left.`;
      const code = cause.kind === 'not-sent' ? 'PEER_UNREACHABLE' : 'OUTCOME_UNKNOWN';
      throw new ClusterError(code, { message, cause });
    }
  }
}

function asMissed(error: unknown): undefined {
  if (error instanceof PeerError || error instanceof ClusterError) return undefined;
  throw error;
}
