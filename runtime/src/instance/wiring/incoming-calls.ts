/** Collects the methods that other instances can call, over HTTP or the binary protocol. */
import { z } from 'zod';
import type { ConfigAdmin } from '../../admin/config/config-admin.ts';
import { intentHandlers } from '../../admin/intents/intent-storage.ts';
import { KeyStorage } from '../../admin/keys/key-storage.ts';
import { adminMethods } from '../../admin/peer-methods.ts';
import type { ConfigService } from '../../config/config-service.ts';
import { type InstanceStatus, statusFor } from '../../contract/instance-status.ts';
import type { EventService } from '../../events/event-service.ts';
import type { Deployment } from '../../evolution/core/deployment.ts';
import { describeDeployment, evolutionMethods } from '../../evolution/deployments.ts';
import type { AddressProof } from '../../failover/identity/address-proof.ts';
import { compactCalls } from '../../functions/core/compact-calls.ts';
import { instanceMethods } from '../../membership/peer-methods.ts';
import type { Tracing } from '../../metrics/tracing.ts';
import { InternalCalls } from '../../net/internal-calls.ts';
import { serve } from '../../net/peer-method.ts';
import { type InternalHandlers, mergeHandlers } from '../../net/peers.ts';
import { rpcMethods } from '../../roles/peer-methods.ts';
import type { RoleHost } from '../../roles/role-host.ts';
import { spaceMethods } from '../../sharding/peer-methods.ts';
import { describeNotJoined, type InstanceState } from '../core/instance-state.ts';
import { reportInstance, withoutMembership } from '../status/report-instance.ts';
import { builtInNames } from './application/build-roles.ts';
import type { FunctionServices } from './application/function-services.ts';
import type { JobServices } from './application/job-services.ts';
import type { Routers } from './application/routers.ts';
import type { BackupServices } from './backup-services.ts';
import type { InstanceContext } from './context.ts';
import type { InstanceMembership } from './instance-membership.ts';
import type { PeerServices } from './peer-services.ts';
import { refuseToServe } from './refuse-too-old.ts';
import { joined, type ReplicaSetServices } from './replica-set/replica-set-services.ts';
import type { WebUiServices } from './web-ui-services.ts';

interface Needs {
  readonly membership: InstanceMembership;
  readonly peers: PeerServices;
  readonly proof: AddressProof;
  readonly tracing: Tracing | undefined;
  readonly routers: Routers;
  readonly functions: FunctionServices;
  readonly work: JobServices;
  readonly roles: RoleHost;
  readonly lifecycle: { readonly state: InstanceState };
  readonly events: EventService;
  readonly webUi: WebUiServices;
  readonly config: ConfigService;
  readonly configAdmin: ConfigAdmin;
  readonly backups: BackupServices;
  readonly replicaSet: ReplicaSetServices | undefined;
  status(): Promise<InstanceStatus>;
}

const extendedSchema = z.object({ extended: z.literal(true) });
const briefSchema = z.object({ membership: z.literal(false) });

export class IncomingCalls {
  readonly calls: InternalCalls;
  readonly #context: InstanceContext;
  readonly #instance: Needs;
  readonly #builtInRoles: string[];
  #methods: InternalHandlers | undefined;
  #replicaSet: ReplicaSetServices | undefined;

  constructor(context: InstanceContext, instance: Needs) {
    this.#context = context;
    this.#instance = instance;
    this.#builtInRoles = builtInNames(context, instance.roles);
    const { logger } = context;
    const handlers = (): InternalHandlers => this.handlers();
    const whyNotJoined = (): string | undefined =>
      instance.replicaSet === undefined
        ? describeNotJoined(context.name, instance.lifecycle.state)
        : undefined;
    this.calls = new InternalCalls({
      logger,
      handlers,
      whyNotJoined,
      compact: compactCalls,
      exposesErrors: context.settings.exposesErrors,
    });
  }

  handlers(): InternalHandlers {
    return refuseToServe(this.#table(), this.#instance.membership.tooOld.members);
  }

  #table(): InternalHandlers {
    const { replicaSet } = this.#instance;
    // The table is cached because every internal call needs it. It changes only when the instance joins a replica set.
    if (this.#methods !== undefined && replicaSet === this.#replicaSet) return this.#methods;
    const methods = this.#collect(this.#instance);
    this.#replicaSet = replicaSet;
    this.#methods = this.#instance.tracing?.handlers(methods) ?? methods;
    return this.#methods;
  }

  #collect(instance: Needs): InternalHandlers {
    return mergeHandlers(instance.config.handlers(), instance.replicaSet?.handlers() ?? [], [
      serve(instanceMethods.status, async (body) => {
        const status = statusFor(await instance.status(), extendedSchema.safeParse(body).success);
        return briefSchema.safeParse(body).success ? { ...status, membership: [] } : status;
      }),
      serve(adminMethods.report, async () =>
        withoutMembership(await reportInstance(this.#context, instance)),
      ),
      serve(rpcMethods.call, instance.routers.rpc.handle),
      serve(evolutionMethods.describe, (_, callerSignal) =>
        this.#describeDeployment(callerSignal?.()),
      ),
      serve(spaceMethods.write, instance.routers.forwarder.handle),
      ...instance.webUi.handlers(instance.replicaSet?.storage),
      ...instance.functions.storage.handlers(),
      ...instance.functions.changeSource.handlers(),
      ...instance.functions.browserRouters.handlers(),
      ...instance.work.handlers(),
      ...(instance.replicaSet
        ? new KeyStorage(
            instance.replicaSet.storage,
            this.#context.clock,
            instance.functions.eraser,
          ).handlers()
        : []),
      ...(instance.replicaSet ? intentHandlers(instance.functions.steps) : []),
      ...instance.configAdmin.handlers(),
      ...instance.events.handlers(),
      ...instance.backups.backups.handlers(),
      ...instance.backups.restore.handlers(),
      ...instance.peers.rotation.handlers(),
      ...instance.membership.handlers(),
      ...instance.proof.handlers(),
    ]);
  }

  #describeDeployment(signal: AbortSignal | undefined): Promise<Deployment> {
    const { roles, work, replicaSet } = this.#instance;
    const { replicaSetUuid, storage } = joined(replicaSet);
    return describeDeployment({
      roles: roles.definitions.values(),
      builtIn: this.#builtInRoles,
      asked: this.#context.topology().replicasets[replicaSetUuid]?.roles ?? [],
      isEventual: this.#context.topology().failover.mode === 'eventual',
      storage,
      hasExtendedKeys: !this.#context.capabilities.isKnownToLack('extended-disk-keys'),
      hasTotals: !this.#context.capabilities.isKnownToLack('totals'),
      countJobs: async () => (work.hasJobs ? work.jobs.survey.countStored(signal) : []),
    });
  }
}
