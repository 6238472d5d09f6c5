/** Wires backups, WAL archiving and restore into an instance. */

import { BackupService } from '../../backup/backup-service.ts';
import { InstanceKeys } from '../../backup/encryption/instance-keys.ts';
import type { Stores } from '../../backup/object-store.ts';
import { LostSetService } from '../../backup/restore/lost-set-service.ts';
import { RESTORE_FOLDER, RestoreService } from '../../backup/restore/restore-service.ts';
import { SetCopier } from '../../backup/set-copier.ts';
import { SiteWatcher } from '../../backup/site-watcher.ts';
import { StandbyService } from '../../backup/standby/standby-service.ts';
import { WalArchiving } from '../../backup/wal-archive/wal-archiving.ts';
import type { ConfigService } from '../../config/config-service.ts';
import type { ClusterConfig } from '../../contract/cluster-config.ts';
import type { InstanceIdentity } from '../../contract/identity.ts';
import type { Events } from '../../events/events.ts';
import type { TaskRegistry } from '../../foundation/async/task-registry.ts';
import type { Clock } from '../../foundation/clock.ts';
import type { ClockTrust } from '../../foundation/clock-trust.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { Logger } from '../../foundation/logger.ts';
import type { Random } from '../../foundation/random.ts';
import { hasSteps } from '../../functions/steps/step-catalog.ts';
import type { Peers } from '../../net/peers.ts';
import type { DisputedCopies } from '../../repair/compare/core/messages.ts';
import type { StorageService } from '../../replication/storage-service.ts';
import type { RoleHost } from '../../roles/role-host.ts';
import type { Disk } from '../../storage/disk.ts';
import type { WorkProgress } from '../../storage/work-progress.ts';
import type { InstanceOptions } from '../options/core/instance-options.ts';
import { RUNTIME_VERSION } from '../runtime-version.ts';
import type { InstanceContext } from './context.ts';
import type { PeerServices } from './peer-services.ts';

export interface BackupServicesOptions {
  readonly settings: Pick<InstanceOptions, 'clusterName' | 'instanceName'>;
  /** The folder into which a restore downloads. */
  readonly staging: Disk;
  readonly clock: Clock;
  readonly clockTrust?: ClockTrust;
  readonly random: Random;
  readonly stores: Stores;
  /** Without keys, nothing is encrypted. */
  readonly encryption?: InstanceKeys;
  readonly identity: InstanceIdentity;
  readonly disk: Disk;
  readonly progress?: WorkProgress;
  readonly logger: Logger;
  readonly tasks: TaskRegistry;
  readonly events: Pick<Events, 'record' | 'list'>;
  readonly peers: Peers;
  readonly activeConfig: () => ClusterConfig | undefined;
  readonly configHistory: () => Promise<readonly ClusterConfig[]>;
  readonly patchConfig: ConfigService['patch'];
  readonly isConfigLocked: () => boolean;
  readonly leaderOf: (replicaSetUuid: string) => string | undefined;
  readonly storesBuckets: (roles: readonly string[]) => boolean;
  readonly hasMutationJobs?: () => boolean;
  readonly hasSteps?: () => boolean;
}

interface Needs {
  readonly peers: PeerServices;
  readonly roles: RoleHost;
  readonly config: ConfigService;
  readonly events: Events;
}

export function buildBackups(
  context: InstanceContext,
  { peers, roles, config, events }: Needs,
): BackupServices {
  const { platform, settings, isManaged } = context;
  const stores = platform.openStores((warning) => context.logger.warn({}, warning));
  const encryption = new InstanceKeys({
    ...settings,
    name: settings.instanceName,
    isManaged,
    config: context.config,
    read: (file) => platform.files.read(file),
    randomBytes: (length) => platform.randomBytes(length),
  });
  return new BackupServices({
    ...context,
    encryption,
    events,
    stores: { codec: stores.codec, keys: encryption.keys, open: (place) => stores.open(place) },
    staging: context.directory.folder(RESTORE_FOLDER),
    peers: peers.http,
    activeConfig: context.config,
    configHistory: () => config.history(),
    patchConfig: (patch, options) => config.patch(patch, options),
    isConfigLocked: () => config.lock !== undefined,
    leaderOf: (uuid) => context.leaderOf(uuid)?.uuid,
    hasSteps: () => hasSteps(roles.definitions.values()),
    hasMutationJobs: () =>
      [...roles.definitions.values()].some(({ jobs = [] }) =>
        jobs.some(({ kind }) => kind === 'mutation'),
      ),
  });
}

export class BackupServices {
  readonly backups: BackupService;
  readonly restore: RestoreService;
  readonly lostSets: LostSetService;
  readonly encryption: InstanceKeys | undefined;
  readonly #common: ReturnType<typeof commonOptions>;

  constructor(options: BackupServicesOptions) {
    const { identity, activeConfig } = options;
    this.#common = commonOptions(options);
    this.encryption = options.encryption;
    this.backups = new BackupService({
      ...this.#common,
      runtimeVersion: RUNTIME_VERSION,
      keyForBackup: () => options.encryption?.keyForBackup(),
    });
    this.lostSets = new LostSetService(this.#common);
    this.restore = new RestoreService({
      ...this.#common,
      uuid: identity.uuid,
      hasConfig: () => activeConfig() !== undefined || options.isConfigLocked(),
    });
  }

  forStorage(
    storage: StorageService,
    whyNotInSync: () => string | undefined,
    disputed: () => DisputedCopies | undefined = () => undefined,
  ): { readonly copier: SetCopier; readonly archiver: WalArchiving } {
    const common = { ...this.#common, storage, name: this.#common.settings.instanceName };
    return {
      copier: new SetCopier({ ...common, whyNotInSync, disputed }),
      archiver: new WalArchiving({ ...common, whyNotInSync, backups: this.backups }),
    };
  }

  forSites(storage: StorageService): {
    readonly standby: StandbyService;
    readonly site: SiteWatcher;
  } {
    const common = { ...this.#common, storage };
    return { standby: new StandbyService(common), site: new SiteWatcher(common) };
  }
}

function commonOptions(options: BackupServicesOptions) {
  const config = (): ClusterConfig => {
    const active = options.activeConfig();
    if (active === undefined) throw new ClusterError('CONFIG_MISSING');
    return active;
  };
  const { clusterUuid } = options.identity;
  const { clusterName } = options.settings;
  return { ...options, clusterName, clusterUuid, config };
}
