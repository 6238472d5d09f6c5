/** The three ways in which an instance ends: it is stopped, it is expelled, or it fails. */

import type { ClusterConfig } from '../../contract/cluster-config.ts';
import type { RunRecord } from '../../events/run-record.ts';
import { within } from '../../foundation/async/within.ts';
import { RESTART_CODE } from '../../launcher/held.ts';
import { isRowDamage } from '../../storage/core/disk/entry-checksum.ts';
import type { InstanceHealth } from '../status/instance-health.ts';
import type { InstanceContext } from '../wiring/context.ts';
import type { ReplicaSetServices } from '../wiring/replica-set/replica-set-services.ts';
import { archiveData } from './archive-data.ts';

/**
 * An expelled router keeps serving for this long, so that its Kubernetes Service can stop sending it traffic. Normally
 * the pod's preStop hook provides that delay. But the hook runs only when the pod is deleted, and an expelled instance
 * exits on its own before that.
 */
const LINGER_MS = 5000;
/**
 * The time limit for writing a fatal error to disk. It is short because the disk may hang, and failover to the next
 * leader is delayed until this process exits.
 */
const LAST_WRITE_MS = 100;
/** An instance that restarts for a rebuild waits this long, so that it can respond to the request for that. */
const RESPONSE_MS = 500;

interface Needs {
  readonly health: InstanceHealth;
  readonly replicaSet: ReplicaSetServices | undefined;
  readonly runRecord: RunRecord;
}

/** Shuts everything down. `last` runs when nothing else writes to the data directory, before its lock is released. */
type Close = (last?: () => Promise<void>) => Promise<void>;

export class InstanceEnd {
  readonly #context: InstanceContext;
  readonly #instance: Needs;
  readonly #close: Close;
  #ending: Promise<void> | undefined;

  constructor(context: InstanceContext, instance: Needs, close: Close) {
    this.#context = context;
    this.#instance = instance;
    this.#close = close;
  }

  get hasBegun(): boolean {
    return this.#ending !== undefined;
  }

  stop(): Promise<void> {
    this.#ending ??= this.#close();
    return this.#ending;
  }

  /**
   * Shuts down an expelled instance and moves its data aside, without deleting anything. If the process is started
   * again, it runs as a new, empty instance.
   */
  expelled(config: ClusterConfig): void {
    if (this.#ending !== undefined) return;
    const { clock, logger, disk, uuid, isManaged, started } = this.#context;
    const { health } = this.#instance;
    logger.warn(
      { version: config.meta.version },
      'this instance was expelled; its data is kept in expelled/',
    );
    const lingers = isManaged && !health.isStorage && health.ofRoles().isReady;
    const close = (): Promise<void> => this.#close(() => archiveData(disk, uuid));
    this.#ending = lingers ? clock.sleep(LINGER_MS).then(close) : close();
    this.#ending.then(
      () => started.onEnd(0),
      (error: unknown) => this.fatal(error),
    );
  }

  fatal(error: unknown): void {
    const { clock, logger, started } = this.#context;
    const { runRecord, replicaSet } = this.#instance;
    logger.error({ error }, 'the instance cannot go on');
    const restarts = replicaSet?.repair.isRestarting === true;
    const code = restarts || isRowDamage(error) ? RESTART_CODE : 1;
    const noted = within(
      clock,
      LAST_WRITE_MS,
      restarts ? runRecord.stopped() : runRecord.failed(error),
    );
    const responded = restarts ? clock.sleep(RESPONSE_MS) : undefined;
    void Promise.all([replicaSet?.lastWord(error), noted, responded]).then(() =>
      started.onEnd(code),
    );
  }
}
