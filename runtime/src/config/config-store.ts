/**
 * Stores the cluster config in the working directory.
 *
 *     config/                 the active config, one file per section
 *     config.prepare/         the lock: change.json, the proposed config in config/, and both again in copy.json
 *     config.backup/          the config before the active one
 *     config.fetched/         a config fetched from a peer, about to become active
 *     config.decisions.json   the outcomes of the most recent changes
 *     config.history/         the last 20 configs
 *
 * A folder is written under a temporary name and renamed when it is complete, so a folder with its final name is never
 * partial. Replacing the active config takes two renames: the old config becomes `config.backup/`, and then the
 * prepared or fetched config becomes `config/`. A crash between them leaves no `config/`, and `load` then does the
 * second rename.
 */
import { z } from 'zod';
import { type ClusterConfig, clusterConfigSchema } from '../contract/cluster-config.ts';
import { changeSchema } from '../contract/two-phase.ts';
import { ClusterError } from '../foundation/errors.ts';
import { checkJson, withChecksum } from '../storage/core/json-checksum.ts';
import type { Disk } from '../storage/disk.ts';
import { findFile } from '../storage/small-files/file-repairs.ts';
import { checksumSections } from './core/apply-patch.ts';
import { META_FILE, parseConfigFiles, renderConfigFiles } from './core/config-files.ts';
import { type KnownDecision, rememberDecision } from './core/two-phase/decisions.ts';
import type { Holdings, Lock } from './core/two-phase/participant-state.ts';

const ACTIVE = 'config';
const BACKUP = 'config.backup';
const PREPARE = 'config.prepare';
const PREPARED_CONFIG = `${PREPARE}/config`;
const CHANGE_FILE = 'change.json';
const LOCK_COPY = 'copy.json';
const FETCHED = 'config.fetched';
const TRASH = 'config.trash';
const DECISIONS = 'config.decisions.json';
const HISTORY = 'config.history';
export const HISTORY_KEPT = 20;
const UNFINISHED = '.tmp';

export const CONFIG_PATHS = {
  active: ACTIVE,
  backup: BACKUP,
  history: HISTORY,
  prepared: PREPARED_CONFIG,
  change: `${PREPARE}/${CHANGE_FILE}`,
  lockCopy: `${PREPARE}/${LOCK_COPY}`,
} as const;

export const REPAIR_ADVICE =
  ' Repair the file, or remove the instance from the cluster and let it join as a new one.';

const decisionsSchema = z.strictObject({
  v: z.literal(1),
  decisions: z.array(
    z.strictObject({
      changeId: z.string(),
      decision: z.enum(['commit', 'abort']),
      reason: z.string(),
      version: z.int().min(0),
    }),
  ),
});

const encoder = new TextEncoder();

export class ConfigStore {
  readonly #disk: Disk;

  constructor(disk: Disk) {
    this.#disk = disk;
  }

  /** Recovers from any crash and loads the state. Throws `CONFIG_INVALID`, naming the section, for a corrupt file. */
  async load(): Promise<Holdings> {
    for (const folder of [`${PREPARE}${UNFINISHED}`, `${FETCHED}${UNFINISHED}`, TRASH]) {
      await this.#disk.remove(folder);
    }
    await this.#finishInstall();
    const active = await this.readConfig(ACTIVE);
    const decisions = await this.#loadDecisions(active);
    if (active !== undefined) await this.#writeHistory(active);
    const lock = await this.#loadLock(active, decisions);
    return { active, lock, decisions };
  }

  /** Reads the active config. It writes nothing, so a tool may call it while the instance runs. */
  readActive(): Promise<ClusterConfig | undefined> {
    return this.readConfig(ACTIVE);
  }

  async storeLock(lock: Lock): Promise<void> {
    const staged = `${PREPARE}${UNFINISHED}`;
    await this.#disk.remove(staged);
    await this.#writeConfig(`${staged}/config`, lock.next);
    await this.#disk.writeAtomic(`${staged}/${CHANGE_FILE}`, encodeChecked(lock.change));
    await this.#disk.writeAtomic(`${staged}/${LOCK_COPY}`, encodeChecked(lock));
    await this.#disk.rename(staged, PREPARE);
  }

  /** The copy comes first, so that a lock which is restored from it has forgotten no promise. */
  async detachLock(lock: Lock): Promise<void> {
    await this.#disk.writeAtomic(CONFIG_PATHS.lockCopy, encodeChecked(lock));
    await this.#disk.writeAtomic(CONFIG_PATHS.change, encodeChecked(lock.change));
  }

  /**
   * Removes `config.prepare/`, the folder of the prepared change, which is also the config lock. The folder is renamed
   * first, so a crash leaves either all of it or none.
   */
  async releaseLock(): Promise<void> {
    if ((await this.#disk.list(PREPARE)).length > 0) await this.#disk.rename(PREPARE, TRASH);
    await this.#disk.remove(TRASH);
  }

  async installLock(config: ClusterConfig): Promise<void> {
    await this.#install(PREPARED_CONFIG);
    await this.#disk.remove(PREPARE);
    await this.#writeHistory(config);
  }

  async installFetched(config: ClusterConfig): Promise<void> {
    const staged = `${FETCHED}${UNFINISHED}`;
    await this.#disk.remove(staged);
    await this.#disk.remove(FETCHED);
    await this.#writeConfig(staged, config);
    await this.#disk.rename(staged, FETCHED);
    await this.#install(FETCHED);
    await this.#writeHistory(config);
  }

  async storeDecisions(decisions: readonly KnownDecision[]): Promise<void> {
    await this.#disk.writeAtomic(DECISIONS, encodeJson({ v: 1, decisions }));
  }

  /** Returns the most recent configs, newest first, without the damaged ones. */
  async history(): Promise<readonly ClusterConfig[]> {
    const configs: ClusterConfig[] = [];
    for (const name of (await this.#disk.list(HISTORY)).toReversed()) {
      const config = await this.readVersion(Number.parseInt(name, 10));
      if (config !== undefined) configs.push(config);
    }
    return configs;
  }

  /** Returns an entry of the history, or undefined if it is missing or damaged. */
  async readVersion(version: number): Promise<ClusterConfig | undefined> {
    const { bytes } = await findFile(this.#disk, historyFileOf(version));
    if (bytes === undefined || checkJson(bytes).kind === 'damaged') return undefined;
    const config = clusterConfigSchema.safeParse(JSON.parse(new TextDecoder().decode(bytes))).data;
    const isSound =
      config?.meta.version === version &&
      config.meta.checksum === checksumSections(config.sections);
    return isSound ? config : undefined;
  }

  async #install(staged: string): Promise<void> {
    if ((await this.#disk.list(ACTIVE)).length > 0) {
      await this.#disk.remove(BACKUP);
      await this.#disk.rename(ACTIVE, BACKUP);
    }
    await this.#disk.rename(staged, ACTIVE);
  }

  async #finishInstall(): Promise<void> {
    const hasActive = await this.#exists(`${ACTIVE}/${META_FILE}`);
    if (hasActive) {
      await this.#disk.remove(FETCHED);
      return;
    }
    // `config/` is missing. An interrupted installation would have left the old config in `config.backup/`. If that is
    // missing too, this instance has never had a config, and any prepared change must keep waiting for its decision.
    if (!(await this.#exists(`${BACKUP}/${META_FILE}`))) return;
    for (const staged of [PREPARED_CONFIG, FETCHED]) {
      if (await this.#exists(`${staged}/${META_FILE}`)) {
        await this.#disk.rename(staged, ACTIVE);
        return;
      }
    }
    throw corrupt(ACTIVE, `it is missing, and only ${BACKUP} is left; copy that to ${ACTIVE}`);
  }

  async readDecisions(): Promise<readonly KnownDecision[]> {
    const raw = await this.#readJson(DECISIONS);
    const parsed = decisionsSchema.safeParse(raw ?? { v: 1, decisions: [] });
    if (!parsed.success)
      throw corrupt(DECISIONS, 'it is not a list of decisions that this release can read');
    return parsed.data.decisions;
  }

  async #loadDecisions(active: ClusterConfig | undefined): Promise<readonly KnownDecision[]> {
    const decisions = await this.readDecisions();
    if (active === undefined) return decisions;
    const { changeId, version } = active.meta;
    if (decisions.some((known) => known.changeId === changeId)) return decisions;
    // The active config has no recorded decision if the process crashed right after installing it, so one is added.
    const committed = { changeId, decision: 'commit', reason: 'it is installed', version } as const;
    return rememberDecision(decisions, committed);
  }

  async #loadLock(
    active: ClusterConfig | undefined,
    decisions: readonly KnownDecision[],
  ): Promise<Lock | undefined> {
    const file = `${PREPARE}/${CHANGE_FILE}`;
    const raw = await this.#readJson(file);
    if (raw === undefined) {
      await this.#disk.remove(PREPARE);
      return undefined;
    }
    const change = changeSchema.safeParse(raw);
    if (!change.success) throw corrupt(file, 'it is not a change that this release can read');
    const { changeId } = change.data;
    const isSettled =
      active?.meta.changeId === changeId || decisions.some((known) => known.changeId === changeId);
    if (isSettled) {
      await this.releaseLock();
      return undefined;
    }
    const next = await this.readConfig(PREPARED_CONFIG);
    if (next === undefined) throw corrupt(PREPARED_CONFIG, 'it is missing');
    return { change: change.data, next };
  }

  async readConfig(folder: string): Promise<ClusterConfig | undefined> {
    const files = new Map<string, string>();
    for (const name of await this.#disk.list(folder)) {
      files.set(name, decodeText(`${folder}/${name}`, await this.#disk.read(`${folder}/${name}`)));
    }
    if (files.size === 0) return undefined;
    const parsed = parseConfigFiles(files);
    if (parsed.kind === 'corrupt') throw corrupt(`${folder}/${parsed.file}`, parsed.reason);
    return parsed.config;
  }

  async #writeConfig(folder: string, config: ClusterConfig): Promise<void> {
    for (const [name, text] of renderConfigFiles(config)) {
      await this.#disk.writeAtomic(`${folder}/${name}`, encoder.encode(text));
    }
  }

  async #writeHistory(config: ClusterConfig): Promise<void> {
    const file = historyFileOf(config.meta.version);
    if (await this.#exists(file)) return;
    await this.#disk.writeAtomic(file, encodeChecked(config));
    const names = await this.#disk.list(HISTORY);
    for (const name of names.slice(0, -HISTORY_KEPT)) await this.#disk.remove(`${HISTORY}/${name}`);
  }

  async #readJson(file: string): Promise<unknown> {
    const bytes = await this.#disk.read(file);
    if (bytes === undefined) return undefined;
    if (checkJson(bytes).kind === 'damaged') throw corrupt(file, 'it is damaged');
    return JSON.parse(new TextDecoder().decode(bytes)) as unknown;
  }

  async #exists(file: string): Promise<boolean> {
    return (await this.#disk.size(file)) !== undefined;
  }
}

export function historyFileOf(version: number): string {
  return `${HISTORY}/${String(version).padStart(10, '0')}.json`;
}

export function encodeChecked(value: unknown): Uint8Array {
  return withChecksum(encodeJson(value));
}

function encodeJson(value: unknown): Uint8Array {
  return encoder.encode(`${JSON.stringify(value, undefined, 2)}\n`);
}

function decodeText(file: string, bytes: Uint8Array | undefined): string {
  try {
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch (error) {
    // The error is wrapped, because the decoder's own message does not name the file.
    throw corrupt(file, 'it is not UTF-8 text', error);
  }
}

function corrupt(file: string, reason: string, cause?: unknown): ClusterError {
  const name = file.split('/').at(-1) ?? file;
  return new ClusterError('CONFIG_INVALID', {
    message: `The cluster config cannot be loaded: ${file}: ${reason}.${REPAIR_ADVICE}`,
    field: `sections.${name.replace(/\.yml$/, '')}`,
    cause,
  });
}
