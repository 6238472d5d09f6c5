/** Wires the console, and the Unix socket on which it is always available to the OS user that runs the instance. */
import type { RequestListener } from 'node:http';
import path from 'node:path';
import type { FastifyRequest } from 'fastify';
import type { ConsoleApi, ConsoleService } from '../../admin/console/console-service.ts';
import type { Operations } from '../../admin/operations/operations.ts';
import { COOKIE_HOLDER, type Identity } from '../../auth/core/identity.ts';
import { callerOf, type Identify } from '../../auth/route-rights.ts';
import type { InstanceStatus } from '../../contract/instance-status.ts';
import type { EventService } from '../../events/event-service.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { RoleHost } from '../../roles/role-host.ts';
import type { OwnerSocket } from '../../server/listeners.ts';
import { optionDefinitions } from '../options/core/instance-options.ts';
import type { InstanceContext } from './context.ts';

interface Needs {
  readonly roles: RoleHost;
  readonly events: EventService;
  readonly operations: Operations;
  status(): Promise<InstanceStatus>;
}

export class InstanceConsole {
  readonly #context: InstanceContext;
  readonly #instance: Needs;
  #socket: OwnerSocket | undefined;
  #service: Promise<ConsoleService> | undefined;

  /** Returns the console API for the caller of a request. Throws if that caller may not use the console. */
  readonly open = (request: FastifyRequest): Promise<ConsoleApi> => {
    const isLocal = this.#socket?.accepted(request.raw) === true;
    if (!isLocal) this.#admitRemote(callerOf(request));
    this.#service ??= this.#load();
    return this.#service.then((service) => service.as(callerOf(request), isLocal));
  };

  constructor(context: InstanceContext, instance: Needs) {
    this.#context = context;
    this.#instance = instance;
  }

  /**
   * Wraps `identify` so that a request on the console's Unix socket has every right. Only the OS user that runs the
   * instance can connect there, and that user can read the cluster cookie and all data anyway.
   */
  identifyOwner(identify: Identify): Identify {
    return (request: FastifyRequest, reply) =>
      this.#socket?.accepted(request.raw) === true ? COOKIE_HOLDER : identify(request, reply);
  }

  /** Opens the console socket. A failure is only logged, because the instance can serve without it. */
  async listen(handler: RequestListener): Promise<void> {
    const { platform, settings, logger } = this.#context;
    if (settings.consoleSocket === '') return;
    const file = path.resolve(settings.workdir, platform.files.expandHome(settings.consoleSocket));
    try {
      this.#socket = await platform.listenForOwner(file, handler);
    } catch (error) {
      logger.warn({ error, file }, 'the console socket cannot be opened');
    }
  }

  close(): void {
    this.#socket?.close();
  }

  #admitRemote({ via }: Identity): void {
    const { consoleRemote, clusterCookie } = this.#context.settings;
    if (!consoleRemote) {
      const message =
        'The console is only available on the Unix socket of this instance. Set the option console_remote to allow it over the network.';
      throw new ClusterError('STATE_FORBIDS', { message });
    }
    // Anonymous callers are rejected explicitly, because they count as admins while authentication is disabled.
    if (via === 'anonymous') throw new ClusterError('UNAUTHORIZED');
    if (clusterCookie !== optionDefinitions.cluster_cookie.default) return;
    const message = 'The remote console needs a cluster_cookie other than the default one.';
    throw new ClusterError('STATE_FORBIDS', { message });
  }

  async #load(): Promise<ConsoleService> {
    const [{ ConsoleService }, { JavaScriptSession }] = await Promise.all([
      import('../../admin/console/console-service.ts'),
      import('../../admin/console/javascript-session.ts'),
    ]);
    const { roles, events, operations } = this.#instance;
    return new ConsoleService({
      ...{ ...this.#context, roles, events, operations },
      status: () => this.#instance.status(),
      openSession: (globals) => new JavaScriptSession(globals),
    });
  }
}
