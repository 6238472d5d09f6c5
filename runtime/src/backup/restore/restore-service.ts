/**
 * Restores data from a backup onto an instance that has no cluster config yet. The data is downloaded into `restore/`.
 * It is moved into the data directory only if the first cluster config that the instance receives has the ID of the
 * same restore. A failed or abandoned restore thus leaves the instance empty.
 */

import { z } from 'zod';
import type { Sections } from '../../contract/cluster-config.ts';
import {
  type BackupLocation,
  type DestinationSurvey,
  type DestinationSurveyRequest,
  RESTORED_SECTION,
  type RestorePlan,
  type RestorePlanRequest,
  type RestoreProgress,
} from '../../contract/recovery/backup.ts';
import { setRestoreRecordsOf } from '../../contract/recovery/replica-set-restore.ts';
import type { Refusal } from '../../contract/two-phase.ts';
import { Exclusive } from '../../foundation/async/exclusive.ts';
import type { TaskRegistry } from '../../foundation/async/task-registry.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { Logger } from '../../foundation/logger.ts';
import { serve } from '../../net/peer-method.ts';
import type { InternalHandlers } from '../../net/peers.ts';
import { PROMISE_FILE } from '../../replication/term-promise.ts';
import type { Disk } from '../../storage/disk.ts';
import { SNAPSHOT_FOLDER } from '../../storage/snapshot/snapshot-files.ts';
import { LOG_FOLDER } from '../../storage/wal/replica-log-recovery.ts';
import type { WorkProgress } from '../../storage/work-progress.ts';
import { Archive } from '../archive.ts';
import { messageOf } from '../core/failure.ts';
import type { Stores } from '../object-store.ts';
import { restoreMethods } from '../peer-methods.ts';
import { planStandby } from '../standby/plan-standby.ts';
import { type SetDownload } from './core/set-download.ts';
import { downloadSet } from './download-set.ts';
import { planRestore } from './plan-restore.ts';
import { surveyDestination } from './survey-destination.ts';

export const RESTORE_FOLDER = 'restore';
/**
 * The name of the file that marks a download as complete. It holds the restore plan's ID, and is written once the
 * downloaded data is durable.
 */
const MARKER = 'complete';
const DATA_FOLDERS = [SNAPSHOT_FOLDER, LOG_FOLDER];
const NOT_DOWNLOADED =
  'The config says that this instance starts with restored data, but it has not downloaded that data.';

export interface RestoreServiceOptions {
  readonly uuid: string;
  readonly clusterName: string;
  readonly clusterUuid: string;
  readonly disk: Disk;
  readonly progress?: WorkProgress | undefined;
  /** The subfolder `RESTORE_FOLDER` of `disk`, which receives the download. */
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

  handlers(): InternalHandlers {
    return new Map([
      serve(restoreMethods.download, (download) => this.start(download)),
      serve(restoreMethods.progress, async () => this.#progress),
    ]);
  }

  /**
   * Validates this instance's first config. Returns a refusal if the config says that this instance's replica set was
   * restored from a backup, but this instance has not downloaded that data.
   */
  async validate(sections: Sections): Promise<Refusal | undefined> {
    const id = this.#restoreOfSet(sections);
    if (id === undefined || (await this.#hasData())) return undefined;
    if (this.#progress.state !== 'running' && (await this.#downloaded()) === id) return undefined;
    return { code: 'STATE_FORBIDS', message: NOT_DOWNLOADED };
  }

  async survey(
    { source, cluster }: DestinationSurveyRequest,
    signal?: AbortSignal,
  ): Promise<DestinationSurvey> {
    return surveyDestination(await this.#open(source, signal), cluster);
  }

  async plan({ source, target }: RestorePlanRequest, signal?: AbortSignal): Promise<RestorePlan> {
    const archive = await this.#open(source, signal);
    if (target.isStandby === true) return planStandby(archive, target, this.#options);
    return planRestore(archive, target);
  }

  /**
   * Starts a download in the background, and returns its progress. Repeating the request for the same restore only
   * returns the progress, unless the download has failed, in which case it starts again.
   */
  async start(request: SetDownload): Promise<RestoreProgress> {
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

  /**
   * Moves the downloaded data into place if the config has the ID of the restore that downloaded it, and removes the
   * staging folder. It runs at every start, before the storage opens. If a crash interrupts the move, the next start
   * therefore finishes it.
   */
  async adopt(sections: Sections): Promise<void> {
    const { disk, staging, logger } = this.#options;
    this.#abort.abort(new Error('the instance has joined a cluster'));
    await this.#work.run(async () => {
      const ofSet = this.#restoreOfSet(sections);
      const wanted =
        ofSet ?? z.object({ id: z.string() }).safeParse(sections[RESTORED_SECTION]).data?.id;
      if (wanted !== undefined && (await this.#downloaded()) === wanted) {
        for (const folder of DATA_FOLDERS) {
          if ((await staging.list(folder)).length === 0) continue;
          await disk.rename(`${RESTORE_FOLDER}/${folder}`, folder);
        }
        logger.info({ restore: wanted }, 'starting with restored data');
      } else if (ofSet !== undefined && !(await this.#hasData())) {
        throw new ClusterError('STORAGE_FAILED', { message: NOT_DOWNLOADED });
      }
      await disk.remove(RESTORE_FOLDER);
    });
  }

  async #open(source: BackupLocation, signal: AbortSignal | undefined): Promise<Archive> {
    await this.#requireBlank();
    const { stores, tasks } = this.#options;
    const ended = signal === undefined ? tasks.signal : AbortSignal.any([signal, tasks.signal]);
    return Archive.open(stores, source, ended);
  }

  #restoreOfSet(sections: Sections): string | undefined {
    const { uuid } = this.#options;
    return setRestoreRecordsOf(sections).find(({ instances }) => instances.includes(uuid))?.id;
  }

  async #downloaded(): Promise<string | undefined> {
    const marker = await this.#options.staging.read(MARKER);
    return marker && new TextDecoder().decode(marker);
  }

  /**
   * Returns whether the instance has, or has had, data. An instance that is copying its data again from the leader has
   * no rows for a while. It is recognized by the file `promised.json`, which it keeps throughout. That file records the
   * lowest leader term that the instance still accepts.
   */
  async #hasData(): Promise<boolean> {
    const { disk } = this.#options;
    const files = await Promise.all(DATA_FOLDERS.map((folder) => disk.list(folder)));
    return files.flat().length > 0 || (await disk.size(PROMISE_FILE)) !== undefined;
  }

  async #download(
    { id, source, set, continuation }: SetDownload,
    progress: RestoreProgress,
    signal: AbortSignal,
  ): Promise<void> {
    const { disk, staging, stores, logger } = this.#options;
    try {
      signal.throwIfAborted();
      await staging.remove(MARKER);
      await disk.remove(RESTORE_FOLDER);
      const archive = await Archive.open(stores, source, signal);
      using work = this.#options.progress?.begin('restore');
      const onObject = (): void => {
        progress.objects++;
        work?.advance(progress.objects, set.snapshot.length + set.wal.length);
      };
      await downloadSet({ archive, set, continuation, disk: staging, onObject });
      await staging.writeAtomic(MARKER, new TextEncoder().encode(id));
      progress.state = 'complete';
    } catch (error) {
      logger.error({ error }, 'the restore failed');
      progress.error = messageOf(error);
      progress.state = 'failed';
    }
  }

  async #requireBlank(): Promise<void> {
    if (!(await this.#hasData()) && !this.#options.hasConfig()) return;
    throw new ClusterError('STATE_FORBIDS', {
      message: 'This instance already has a config or data. Restore into a new cluster.',
    });
  }
}
