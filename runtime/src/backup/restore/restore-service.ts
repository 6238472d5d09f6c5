/**
 * Restores an instance that has no config yet. The data is downloaded into `restore/`, and becomes the instance's only
 * if the first config names the same restore. So a failed or abandoned restore leaves the instance blank.
 */
import { z } from 'zod';
import {
  RESTORED_SECTION,
  type RestorePlan,
  type RestorePlanRequest,
  type RestoreProgress,
  type RestoreRequest,
} from '../../contract/backup.ts';
import type { Sections } from '../../contract/cluster-config.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { Exclusive } from '../../foundation/exclusive.ts';
import type { Logger } from '../../foundation/logger.ts';
import type { TaskRegistry } from '../../foundation/task-registry.ts';
import type { Disk } from '../../storage/disk.ts';
import { SNAPSHOT_FOLDER } from '../../storage/snapshot/snapshot-files.ts';
import { LOG_FOLDER } from '../../storage/wal/replica-log-recovery.ts';
import { Archive } from '../archive.ts';
import { messageOf } from '../core/failure.ts';
import type { Stores } from '../object-store.ts';
import { downloadSet } from './download-set.ts';
import { planRestore } from './plan-restore.ts';

export const RESTORE_FOLDER = 'restore';
/** Holds the ID of the plan, once the download is durable. */
const MARKER = 'complete';
const DATA_FOLDERS = [SNAPSHOT_FOLDER, LOG_FOLDER];

export interface RestoreServiceOptions {
  readonly uuid: string;
  readonly disk: Disk;
  /** The folder `RESTORE_FOLDER` of `disk`. */
  readonly staging: Disk;
  readonly stores: Stores;
  readonly tasks: TaskRegistry;
  readonly logger: Logger;
  readonly hasConfig: () => boolean;
}

export class RestoreService {
  readonly #options: RestoreServiceOptions;
  readonly #work = new Exclusive();
  #progress: RestoreProgress;
  #abort = new AbortController();

  constructor(options: RestoreServiceOptions) {
    this.#options = options;
    const nothing = { id: null, objects: 0, totalObjects: 0, error: null };
    this.#progress = { instanceUuid: options.uuid, state: 'none', ...nothing };
  }

  get progress(): RestoreProgress {
    return this.#progress;
  }

  async plan({ source, target }: RestorePlanRequest): Promise<RestorePlan> {
    await this.#requireBlank();
    const { stores, tasks } = this.#options;
    return planRestore(await Archive.open(stores, source, tasks.signal), target);
  }

  /** Repeating a request restarts the download only if it has failed. */
  async start(request: RestoreRequest): Promise<RestoreProgress> {
    await this.#requireBlank();
    const { id, set } = request;
    if (this.#progress.id === id && this.#progress.state !== 'failed') return this.#progress;
    this.#abort.abort(new Error('another restore has started'));
    this.#abort = new AbortController();
    const { signal: replaced } = this.#abort;
    const totalObjects = set.snapshot.length + set.wal.length;
    const begun = { id, objects: 0, totalObjects, error: null };
    const progress: RestoreProgress = { ...this.#progress, ...begun, state: 'running' };
    this.#progress = progress;
    this.#options.tasks.run('restore', (signal) =>
      this.#work.run(() => this.#download(request, progress, AbortSignal.any([signal, replaced]))),
    );
    return progress;
  }

  /** Before the storage opens, at every start: a crash between the renames is finished by the next one. */
  async adopt(sections: Sections): Promise<void> {
    const { disk, staging, logger } = this.#options;
    this.#abort.abort(new Error('the instance has joined a cluster'));
    await this.#work.run(async () => {
      const wanted = z.object({ id: z.string() }).safeParse(sections[RESTORED_SECTION]).data?.id;
      const marker = await staging.read(MARKER);
      if (marker !== undefined && new TextDecoder().decode(marker) === wanted) {
        for (const folder of DATA_FOLDERS) {
          if ((await staging.list(folder)).length === 0) continue;
          await disk.rename(`${RESTORE_FOLDER}/${folder}`, folder);
        }
        logger.info({ restore: wanted }, 'starting with restored data');
      }
      await disk.remove(RESTORE_FOLDER);
    });
  }

  async #download(
    { id, source, set }: RestoreRequest,
    progress: RestoreProgress,
    signal: AbortSignal,
  ): Promise<void> {
    const { disk, staging, stores, logger } = this.#options;
    try {
      signal.throwIfAborted();
      await staging.remove(MARKER);
      await disk.remove(RESTORE_FOLDER);
      const archive = await Archive.open(stores, source, signal);
      await downloadSet({ archive, set, disk: staging, onObject: () => progress.objects++ });
      await staging.writeAtomic(MARKER, new TextEncoder().encode(id));
      progress.state = 'complete';
    } catch (error) {
      logger.error({ error }, 'the restore failed');
      progress.error = messageOf(error);
      progress.state = 'failed';
    }
  }

  async #requireBlank(): Promise<void> {
    const { disk, hasConfig } = this.#options;
    const files = await Promise.all(DATA_FOLDERS.map((folder) => disk.list(folder)));
    if (!hasConfig() && files.flat().length === 0) return;
    throw new ClusterError('STATE_FORBIDS', {
      message: 'This instance already has a config or data. Restore into a new cluster.',
    });
  }
}
