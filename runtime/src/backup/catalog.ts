/** What a destination holds: its backups, and how far the archived WAL carries each of them. */
import type { BackupOverview, ListedBackup } from '../contract/backup.ts';
import { uuidSchema } from '../contract/cluster-config.ts';
import type { Archive } from './archive.ts';
import { isDamage } from './core/failure.ts';
import {
  type ArchivedConfig,
  backupOfKey,
  chunkHeaderSchema,
  chunksOf,
  configsOf,
  headSchema,
  isoTime,
  keys,
  type Manifest,
  manifestSchema,
  type SavedConfig,
  savedConfigSchema,
  startOfBackup,
  totalOf,
} from './core/layout.ts';
import type { SetArchive } from './core/wal-chain.ts';
import { type WalSource, walSourceOf } from './core/wal-source.ts';

export interface FoundBackup {
  readonly clusterUuid: string;
  readonly id: string;
  /** Undefined if it is missing, or damaged. */
  readonly manifest: Manifest | undefined;
  readonly damage: string | undefined;
}

export interface SetReach extends WalSource {
  readonly set: SavedConfig['sets'][number];
}

export interface Reach {
  /** Every time from the backup's end to this one can be restored. */
  readonly untilMs: number;
  /** Why it ends there, if the archive has later rows. */
  readonly gap: string | undefined;
}

const NOTHING: SetArchive = { chunks: [], head: undefined };

/** Newest first. Without `clusterUuid`, those of all clusters. */
export async function findBackups(
  archive: Archive,
  clusterUuid?: string,
): Promise<readonly FoundBackup[]> {
  const cluster = clusterUuid === undefined ? '' : `${clusterUuid}/`;
  const listed = [
    ...(await archive.list(`manifests/${cluster}`)),
    ...(await archive.list(`data/${cluster}`)),
  ].flatMap((key) => backupOfKey(key) ?? []);
  const names = new Map(listed.map((name) => [keys.manifest(name.clusterUuid, name.id), name]));
  const found: FoundBackup[] = [];
  for (const [key, name] of names) {
    try {
      const manifest = (await archive.find(key, manifestSchema))?.header;
      found.push({ ...name, manifest, damage: undefined });
    } catch (error) {
      if (!isDamage(error)) throw error;
      found.push({ ...name, manifest: undefined, damage: error.message });
    }
  }
  return found.sort((a, b) => timeOf(b) - timeOf(a));
}

export function timeOf({ id, manifest }: FoundBackup): number {
  return manifest?.finishedMs ?? startOfBackup(id);
}

/** The archived WAL and configs of one cluster, as listed at one moment. */
export class History {
  readonly #archive: Archive;
  readonly #sets: ReadonlyMap<string, SetArchive>;
  readonly #configs: readonly ArchivedConfig[];
  readonly #read = new Map<string, SavedConfig>();

  static async open(archive: Archive, cluster: string): Promise<History> {
    const names = (await archive.list(keys.allWal(cluster))).map((key) => key.split('/')[2]);
    // File managers and S3 tools leave entries of their own.
    const uuids = [...new Set(names)].flatMap((name) => uuidSchema.safeParse(name).data ?? []);
    const sets = new Map<string, SetArchive>();
    for (const uuid of uuids) sets.set(uuid, await readSetArchive(archive, cluster, uuid));
    return new History(archive, sets, configsOf(await archive.list(keys.configs(cluster))));
  }

  private constructor(
    archive: Archive,
    sets: ReadonlyMap<string, SetArchive>,
    configs: readonly ArchivedConfig[],
  ) {
    this.#archive = archive;
    this.#sets = sets;
    this.#configs = configs;
  }

  async configAt(manifest: Manifest, atMs: number): Promise<SavedConfig> {
    const key = this.#configsAfter(manifest).findLast((config) => config.atMs <= atMs)?.key;
    return this.#config(key ?? manifest.config);
  }

  /** The replica sets of a config that have data. */
  setsOf(manifest: Manifest, config: SavedConfig, atMs?: number): readonly SetReach[] {
    return config.sets.flatMap((set) => {
      const part = manifest.parts.find(({ uuid }) => uuid === set.uuid);
      const archived = this.#sets.get(set.uuid);
      if (part === undefined && archived === undefined && !set.isStorage) return [];
      return [{ set, ...walSourceOf(set, manifest, archived ?? NOTHING, atMs) }];
    });
  }

  async reachOf(manifest: Manifest): Promise<Reach> {
    const reach = await this.#coveredBy(manifest);
    const head = this.#missingHead(manifest);
    if (head !== undefined) return { ...reach, gap: `${this.#archive.nameOf(head)} is missing.` };
    const config = configsOf([...this.#sets.values()].flatMap((set) => set.head?.config ?? []))
      .filter(({ version }) => version > manifest.configVersion)
      .find(({ version }) => !this.#configs.some((listed) => listed.version === version));
    if (config === undefined || config.atMs > reach.untilMs) return reach;
    const untilMs = Math.max(manifest.finishedMs, config.atMs - 1);
    return { untilMs, gap: `${this.#archive.nameOf(config.key)} is missing.` };
  }

  /** Without it the range would end early, and "the latest point" would silently be an old one. */
  #missingHead({ clusterUuid, parts, finishedMs }: Manifest): string | undefined {
    // If archiving ended before the backup, a replica set that was added since has no archive.
    const goesOn = [...this.#sets.values()].some(({ head }) => (head?.untilMs ?? 0) > finishedMs);
    const uuids = [...(goesOn ? parts.map(({ uuid }) => uuid) : []), ...this.#sets.keys()];
    const headless = uuids.find((uuid) => this.#sets.get(uuid)?.head === undefined);
    return headless && keys.head(clusterUuid, headless);
  }

  /** Each config counts from its own time until the next one's, for as long as all of its replica sets are covered. */
  async #coveredBy(manifest: Manifest): Promise<Reach> {
    const { finishedMs } = manifest;
    const later = this.#configsAfter(manifest);
    const configs = [{ key: manifest.config, atMs: finishedMs }, ...later];
    for (const [index, { key, atMs }] of configs.entries()) {
      const sets = this.setsOf(manifest, await this.#config(key));
      const [shortest] = sets.toSorted((a, b) => a.chain.untilMs - b.chain.untilMs);
      const coveredMs = shortest?.chain.untilMs ?? 0;
      const nextMs = later[index]?.atMs ?? Number.POSITIVE_INFINITY;
      // A replica set that is about to be removed has no buckets, and stops archiving a little earlier.
      const next = later[index] === undefined ? undefined : await this.#config(later[index].key);
      const blocking = sets.filter(({ set, chain }) => {
        const isRemoved = next?.sets.every(({ uuid }) => uuid !== set.uuid) === true;
        return chain.untilMs < nextMs - 1 && (!isRemoved || chain.isBroken);
      });
      if (blocking.length === 0 && next !== undefined) continue;
      const broken = blocking.find(({ chain }) => chain.isBroken);
      const untilMs = Math.max(finishedMs, atMs - 1, coveredMs);
      return { untilMs, gap: broken && (await this.#describeGap(broken)) };
    }
    return { untilMs: finishedMs, gap: undefined };
  }

  #configsAfter({ configVersion }: Manifest): readonly ArchivedConfig[] {
    return this.#configs.filter(({ version }) => version > configVersion);
  }

  async #config(key: string): Promise<SavedConfig> {
    const config = this.#read.get(key) ?? (await this.#archive.read(key, savedConfigSchema)).header;
    this.#read.set(key, config);
    return config;
  }

  async #describeGap({ set, chain }: SetReach): Promise<string> {
    const { chunks, head } = this.#sets.get(set.uuid) ?? NOTHING;
    const after = chain.next && (await this.#archive.read(chain.next.key, chunkHeaderSchema));
    const expected = after === undefined ? head?.last : after.header.previous;
    const what = `The archived WAL of ${set.name} has a gap after row ${chain.end.sequence}`;
    const isMissing = typeof expected === 'string' && !chunks.some(({ key }) => key === expected);
    return isMissing ? `${what}: ${this.#archive.nameOf(expected)} is missing.` : `${what}.`;
  }
}

/** The head is read first, so the listing has every chunk that it counts. */
export async function readSetArchive(
  archive: Archive,
  cluster: string,
  set: string,
): Promise<SetArchive> {
  const head = (await archive.find(keys.head(cluster, set), headSchema))?.header;
  return { head, chunks: chunksOf(await archive.list(keys.wal(cluster, set))) };
}

export async function overviewOf(archive: Archive, clusterUuid?: string): Promise<BackupOverview> {
  const found = await findBackups(archive, clusterUuid);
  const recoverable: BackupOverview['recoverable'] = [];
  const gaps = new Set<string | undefined>();
  const manifests = found.flatMap(({ manifest }) => manifest ?? []).toReversed();
  for (const [cluster, own] of Map.groupBy(manifests, (manifest) => manifest.clusterUuid)) {
    try {
      const history = await History.open(archive, cluster);
      for (const manifest of own) {
        const { untilMs, gap } = await history.reachOf(manifest);
        gaps.add(gap);
        extend(recoverable, manifest, untilMs);
      }
    } catch (error) {
      if (!isDamage(error)) throw error;
      gaps.add(error.message);
    }
  }
  return {
    destination: archive.name,
    backups: found.map(listed),
    recoverable,
    gaps: [...gaps].flatMap((gap) => gap ?? []),
  };
}

function extend(ranges: BackupOverview['recoverable'], manifest: Manifest, untilMs: number): void {
  const { clusterUuid, finishedMs } = manifest;
  const range = { clusterUuid, from: isoTime(finishedMs), to: isoTime(untilMs) };
  const last = ranges.at(-1);
  if (last?.clusterUuid !== clusterUuid || last.to < range.from) ranges.push(range);
  else if (last.to < range.to) last.to = range.to;
}

function listed({ clusterUuid, id, manifest, damage }: FoundBackup): ListedBackup {
  if (manifest !== undefined) {
    return {
      id,
      clusterUuid,
      cluster: manifest.cluster,
      state: 'complete',
      startedAt: isoTime(manifest.startedMs),
      finishedAt: isoTime(manifest.finishedMs),
      bytes: totalOf(manifest, 'bytes'),
      rows: totalOf(manifest, 'rows'),
      error: null,
    };
  }
  const state = damage === undefined ? 'incomplete' : 'damaged';
  const unknown = { cluster: '', finishedAt: null, bytes: 0, rows: 0, error: damage ?? null };
  return { id, clusterUuid, state, startedAt: isoTime(startOfBackup(id)), ...unknown };
}
