/**
 * A second crud router for `ShardedStorages`, for testing the fast path. That path sends plain IPROTO data requests
 * instead of function calls, and here they are encoded, parsed and executed as on a real connection.
 */

import { answerFastPathSpace } from '../../crud/fast-path/fast-path-space-answer.ts';
import { FastPathTargets } from '../../crud/fast-path/fast-path-targets.ts';
import { crudMethods } from '../../crud/peer-methods.ts';
import { CrudRouter } from '../../crud/router/crud-router.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { PeerConnectionPool } from '../../net/connections/peer-connection-pool.ts';
import type { PeerRequest } from '../../net/connections/peer-request.ts';
import { NO_WAIT } from '../../net/core/iproto/awaited-row.ts';
import { demandValid } from '../../net/core/iproto/demand-valid.ts';
import { describeError } from '../../net/core/iproto/describe-error.ts';
import { closeRequest, openRequest, PeerReply } from '../../net/core/iproto/peer-frames.ts';
import { ReplyWriter, writeError } from '../../net/core/iproto/reply.ts';
import { IprotoRequest } from '../../net/core/iproto/request.ts';
import { MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import { serve } from '../../net/peer-method.ts';
import { RequestStorage } from '../../replication/access/request-storage.ts';
import { DataRequests } from '../../server/iproto/data-requests.ts';
import type { EngineStorage } from './engine-storage.ts';
import type { ShardedStorages } from './sharded-storages.ts';

const LENGTH_BYTES = 5;
const HEAD = { syncHigh: 0, syncLow: 0 };

type Requester = Parameters<DataRequests['run']>[2];

export class FastPathRouter {
  readonly crud: CrudRouter;
  /** How many plain requests have succeeded, and how many have been rejected. */
  readonly replies = { done: 0, rejected: 0 };
  /** Whether the storages treat the router as an authenticated peer instance rather than as an ordinary client. */
  isPeer = true;
  /** While this is set, connections break before a plain request is answered. */
  losesRequests = false;
  readonly #storages: ShardedStorages;

  constructor(storages: ShardedStorages) {
    this.#storages = storages;
    const { common, router } = storages;
    const to = (address: string): unknown => {
      const send = (request: PeerRequest): void =>
        void this.#send(this.#storageAt(address), request);
      const state = { isReady: true, requestsInFlight: 0, hasRetired: false };
      return { ...state, send, gather: send, isGathering: () => false };
    };
    const call = (address: string, _method: string, body: unknown): Promise<unknown> => {
      const storage = this.#storageAt(address);
      const answer = answerFastPathSpace(storage, () => storage.engine.schemaVersion);
      return serve(crudMethods.space, answer)[1](body);
    };
    const targets = new FastPathTargets({
      topology: common.topology,
      capabilities: { has: () => true },
      links: { to } as PeerConnectionPool,
      peers: { call },
      router,
      gateOf: (uuid) => router.gateOf(uuid),
    });
    this.crud = new CrudRouter({
      ...common,
      router,
      targets,
      checksBucket: () => storages.checksBucket,
    });
  }

  #storageAt(address: string): EngineStorage {
    const { common, sets } = this.#storages;
    const set = sets.find(({ uuid }) => {
      const server = common.topology().servers[uuid];
      return server !== 'expelled' && server?.uri === address;
    });
    if (set === undefined) throw new Error(`There is no storage at ${address}.`);
    return set.storage;
  }

  async #send(storage: EngineStorage, request: PeerRequest): Promise<void> {
    const out = new MsgpackWriter();
    const at = openRequest(out, request, { place: 0, turn: 0 });
    request.writeBody(out);
    closeRequest(out, at);
    await this.#storages.beforeCall();
    if (this.losesRequests) {
      request.lost('refused', 'the connection was closed');
      return;
    }
    const user = { name: 'admin', grants: { hasAllSpaces: true }, isPeer: this.isPeer };
    const bytes = execute(storage, out.take(), user as Requester);
    const reply = new PeerReply();
    reply.read(bytes, 0, bytes.length);
    this.replies[reply.code === 0 ? 'done' : 'rejected'] += 1;
    request.answered(reply);
    // A real connection reuses its buffer. Overwriting the reply here exposes code that still refers to its bytes.
    bytes.fill(0xc1);
  }
}

function execute(storage: EngineStorage, frame: Uint8Array, user: Requester): Uint8Array {
  const { schemaVersion } = storage.engine;
  const out = new MsgpackWriter();
  const request = new IprotoRequest();
  const fault = request.read(frame, LENGTH_BYTES, frame.length);
  if (fault !== undefined) throw new Error(`The router sent an invalid ${fault}.`);
  const reply = new ReplyWriter(Number.POSITIVE_INFINITY);
  reply.open(out, HEAD, schemaVersion);
  try {
    demandValid(request, schemaVersion);
    new DataRequests(requestsOf(storage)).run(request, reply, user);
    reply.close();
  } catch (error) {
    reply.abandon();
    writeError(out, { ...HEAD, schemaVersion, hasStack: true }, describeError(error));
  }
  return out.take();
}

function requestsOf({ engine, isWritable }: EngineStorage): RequestStorage {
  return new RequestStorage({
    isWritable,
    isReadable: true,
    sequence: 0,
    engine: () => engine,
    readable: () => engine,
    writable: () => {
      if (!isWritable) throw new ClusterError('NOT_LEADER');
      return engine;
    },
    committed: () => 0,
    unacknowledged: () => NO_WAIT,
    hold: () => () => undefined,
  });
}
