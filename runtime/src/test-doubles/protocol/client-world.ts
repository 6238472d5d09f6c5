/** Connects the client to real IPROTO servers in memory. The test defines their functions, and kills or pauses them. */

import { type CallOptions, Calls } from '../../client/calls.ts';
import type { EndpointOptions } from '../../client/endpoint.ts';
import { EndpointPool } from '../../client/endpoint-pool.ts';
import type { CallKind } from '../../client/judge-outcome.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { silentLogger } from '../../foundation/logger.ts';
import { ReturnedValues } from '../../net/core/iproto/call-result.ts';
import { feature } from '../../net/core/iproto/protocol.ts';
import { IprotoServer } from '../../server/iproto/iproto-server.ts';
import { usersOf } from '../../server/iproto/iproto-users.ts';
import type { CallFunction } from '../../server/iproto/procedures.ts';
import { type ProcedureOf, servedBy } from '../../server/iproto/procedures.ts';
import { SimulatedClock } from '../../testing/simulated-clock.ts';
import { failureLog } from '../failure-log.ts';
import { ReferenceIprotoStorage } from '../reference-engine/reference-iproto-storage.ts';
import { MemoryNetwork } from '../simulated/memory-network.ts';
import { runUntilSettled } from '../simulated/run-clock.ts';

export class ClientWorld {
  readonly clock = new SimulatedClock();
  readonly network = new MemoryNetwork();
  readonly dialing: Omit<EndpointOptions, 'onChange'>;
  readonly endpoints: EndpointPool;
  readonly calls: Calls;
  /** The address of the server that handled each call, in call order. */
  readonly called: string[] = [];
  /** The names of the queries that the servers list. */
  readonly queries: string[] = [];

  constructor(addresses: readonly string[]) {
    const { network: dialer, clock } = this;
    const random = { fraction: () => 0.5, uuid: () => '' };
    const login = { proof: undefined, features: [feature.ERROR_EXTENSION], watchesShutdown: true };
    this.dialing = { dialer, clock, random, login };
    this.endpoints = new EndpointPool(addresses, this.dialing);
    this.calls = new Calls(this.endpoints, clock, 5000);
  }

  /** Starts a server that runs `run` for every call, whatever the function name, unless `around` has a procedure for it. */
  async serve(
    address: string,
    run: CallFunction = async () => new ReturnedValues(address, null),
    around = (others: ProcedureOf): ProcedureOf => others,
  ): Promise<IprotoServer> {
    const served = around(servedBy(run));
    const server = new IprotoServer({
      failures: failureLog(),
      storage: new ReferenceIprotoStorage(),
      listener: this.network.host(address),
      clock: this.clock,
      logger: silentLogger,
      procedureOf: (name) => {
        this.called.push(address);
        return served(name);
      },
      queries: () => this.queries,
      users: usersOf({ clusterCookie: 'secret', guestAccess: 'write' }),
      instance: { uuid: address, replicaSetUuid: 'the-set', id: 1 },
    });
    await server.listen();
    return server;
  }

  /** Makes a call, and resolves with its first return value or its error code. */
  async ask(kind: CallKind, options: CallOptions = {}): Promise<unknown> {
    const frame = { name: 'crud.get', args: new Uint8Array(), argCount: 0 };
    try {
      return (await this.calls.run({ ...kind, frame, options: {} }, options))[0];
    } catch (error) {
      return error instanceof ClusterError ? error.code : error;
    }
  }

  /** Advances the clock until `asked` resolves. */
  outcome(asked: Promise<unknown>): Promise<unknown> {
    return runUntilSettled(this.clock, "the client's call", asked, 10);
  }
}
