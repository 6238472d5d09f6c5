/** Wires the binary protocol server to its users, the storage and the roles' functions. */

import type { DatabaseLogins } from '../auth/database-logins.ts';
import type { FailedLogins } from '../auth/failed-logins.ts';
import { CRUD_ROUTER } from '../built-in-roles/crud-router.ts';
import type { FastPath } from '../crud/fast-path/fast-path.ts';
import type { SpaceCache } from '../crud/router/space-cache.ts';
import type { Clock } from '../foundation/clock.ts';
import { ClusterError } from '../foundation/errors.ts';
import type { Keyring } from '../foundation/keyring.ts';
import type { Logger } from '../foundation/logger.ts';
import type { FunctionRouter } from '../functions/function-router.ts';
import { QUEUE_API } from '../jobs/tubes/core/tube-config.ts';
import type { Watches } from '../live/watch.ts';
import type { Tracing } from '../metrics/tracing.ts';
import type { PeerConnectionPool } from '../net/connections/peer-connection-pool.ts';
import type { InternalCalls } from '../net/internal-calls.ts';
import type { Tls } from '../net/tls.ts';
import type { FailureLog } from '../roles/failure-log.ts';
import type { RoleHost } from '../roles/role-host.ts';
import { callBoxSpace, parseBoxSpaceCall } from '../server/iproto/box-space-calls.ts';
import { roleOf } from '../server/iproto/call-access.ts';
import { behindFirstCrudCall } from '../server/iproto/first-crud-call.ts';
import { withFunctions } from '../server/iproto/function-calls.ts';
import type { CallFunction } from '../server/iproto/iproto-context.ts';
import { IprotoServer } from '../server/iproto/iproto-server.ts';
import { usersOf } from '../server/iproto/iproto-users.ts';
import { withStreams } from '../server/iproto/stream-calls.ts';
import { isTubePut, withTubes } from '../server/iproto/tube-calls.ts';
import { withWatches } from '../server/iproto/watch-calls.ts';
import { withEnqueue, withWorkers } from '../server/iproto/worker-calls.ts';
import type { WriteForwarder } from '../sharding/spaces/write-forwarder.ts';
import type { StreamRouter } from '../streams/stream-router.ts';
import type { JobServices } from './job-services.ts';
import type { InstanceOptions } from './options/core/instance-options.ts';
import type { Platform } from './platform.ts';
import type { ReplicaSetServices } from './replica-set-services.ts';

export interface BinaryPortOptions {
  readonly platform: Platform;
  readonly settings: InstanceOptions;
  readonly keyring: Keyring;
  readonly tls: Tls | undefined;
  readonly uuid: string;
  readonly replicaSet: ReplicaSetServices;
  readonly roles: RoleHost;
  readonly internalCalls: InternalCalls;
  readonly fastPath: FastPath;
  readonly spaces: Pick<SpaceCache, 'firstLoad'>;
  readonly functions: FunctionRouter;
  readonly watches: Watches;
  readonly streams: StreamRouter;
  readonly queues: Pick<JobServices, 'workers' | 'tubes'>;
  readonly forwarder: WriteForwarder;
  readonly links: PeerConnectionPool;
  readonly databaseUsers: DatabaseLogins;
  readonly failedLogins: FailedLogins;
  readonly tracing: Tracing | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly failures: FailureLog;
}

export function binaryPort(options: BinaryPortOptions): IprotoServer {
  const { settings, uuid, replicaSet, roles, internalCalls, fastPath, clock, logger } = options;
  const port = Number(settings.uri.slice(settings.uri.lastIndexOf(':') + 1));
  const others = withWatches(options, withStreams(options.streams, callRole(roles)));
  const untraced = withApplication(options, others);
  const traced = options.tracing?.calls(untraced) ?? untraced;
  const ofRole = behindFirstCrudCall(() => options.spaces.firstLoad(), clock, traced);
  const server = new IprotoServer({
    storage: replicaSet.storage.requests,
    takesEncoded: (name) => roleOf(name) === CRUD_ROUTER || isTubePut(name),
    call: (name, args, caller) => {
      const ofSpace = parseBoxSpaceCall(name);
      return ofSpace
        ? callBoxSpace(replicaSet.storage, ofSpace, args, options.forwarder)
        : ofRole(name, args, caller);
    },
    queries: () => options.functions.queries(),
    callInternally: internalCalls.answer,
    fastPath,
    leaderLink: () => {
      const address = options.forwarder.target();
      return address === undefined ? undefined : options.links.to(address);
    },
    limits: { connections: settings.connectionsLimit },
    users: usersOf({
      ...settings,
      clusterCookie: options.keyring,
      databaseUsers: options.databaseUsers,
      failures: options.failedLogins,
    }),
    listener: options.platform.network.listener({
      host: settings.httpHost,
      port,
      logger,
      tls: options.tls,
      tlsPort: settings.tls?.port,
    }),
    instance: { uuid, replicaSetUuid: replicaSet.replicaSetUuid, id: 1 },
    logger,
    failures: options.failures,
    clock,
  });
  // Client connection pools find the leader by watching the instance's state, so the server notifies them whenever the
  // instance becomes writable or read-only.
  replicaSet.storage.onWritableChange(() => server.stateChanged());
  return server;
}

/** Returns a handler for mutations, queries, jobs and tubes, which delegates other names to `next`. */
function withApplication(options: BinaryPortOptions, next: CallFunction): CallFunction {
  const { functions, queues, roles, clock, logger } = options;
  const isServed = (): boolean => roles.isRunning(QUEUE_API);
  const tubes = withTubes({ tubes: queues.tubes, isServed, logger }, next);
  const { workers } = queues;
  return withFunctions(withEnqueue(workers, functions), clock, withWorkers(workers, tubes));
}

/** Returns a handler that calls a role's function by its full name, `<role>.<function>`. */
function callRole(roles: RoleHost): CallFunction {
  return async (name, args) => {
    const dot = name.lastIndexOf('.');
    if (dot === -1) {
      throw new ClusterError('ROLE_FUNCTION_UNKNOWN', {
        message: `Procedure '${name}' is not defined: functions of roles are called as <role>.<function>.`,
      });
    }
    const { call, context } = roles.rpcFunction(roleOf(name), name.slice(dot + 1));
    return call(context, ...(args as never[]));
  };
}
