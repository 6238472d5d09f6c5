/** Reads and writes the objects in one backup destination. Each is compressed, checksummed, and verified when read. */
import { z } from 'zod';
import type { BackupLocation } from '../contract/recovery/backup.ts';
import type { Batch } from '../storage/wal/core/log-format.ts';
import { backupDamaged, type Inspected, isDamage } from './core/failure.ts';
import {
  decodeBody,
  decodeEnvelope,
  encodeBody,
  encodeEnvelope,
  FORMAT_VERSION,
} from './core/object-format.ts';
import { inParallel } from './in-parallel.ts';
import {
  type Codec,
  KEYS_PER_PAGE,
  type ListHints,
  type ObjectStore,
  type Stores,
} from './object-store.ts';

export interface ArchivedObject<T> {
  readonly header: T;
  readonly frames: readonly Batch[];
}

const keyedSchema = z.object({ key: z.string() });

export class Archive {
  readonly #store: ObjectStore;
  readonly #codec: Codec;
  readonly #signal: AbortSignal | undefined;
  #reads = 0;

  /** Opens the destination. The signal aborts every request that is made through the returned archive. */
  static async open(
    stores: Stores,
    location: BackupLocation,
    signal?: AbortSignal,
  ): Promise<Archive> {
    return new Archive(await stores.open(location), stores.codec, signal);
  }

  constructor(store: ObjectStore, codec: Codec, signal?: AbortSignal) {
    this.#store = store;
    this.#codec = codec;
    this.#signal = signal;
  }

  get name(): string {
    return this.#store.name;
  }

  /** The approximate number of read and list requests that this archive has made. */
  get reads(): number {
    return this.#reads;
  }

  nameOf(key: string): string {
    return `${this.name}/${key}`;
  }

  /** Writes an object and returns its stored size. The key is stored in the header, to detect a renamed object. */
  async write(key: string, header: object, frames: readonly Batch[] = []): Promise<number> {
    this.#signal?.throwIfAborted();
    const body = encodeBody({ header: { key, ...header }, frames });
    const compressed = await this.#codec.compress(body);
    const bytes = encodeEnvelope(await this.#codec.sha256(compressed), compressed);
    await this.#store.put(key, bytes, this.#signal);
    return bytes.length;
  }

  async read<T>(key: string, schema: z.ZodType<T>): Promise<ArchivedObject<T>> {
    const found = await this.find(key, schema);
    if (found === undefined) throw backupDamaged(`${this.nameOf(key)} is missing.`);
    return found;
  }

  /**
   * Reads an object's header. Unlike `read`, it returns `damage` for a missing or corrupt object instead of throwing.
   */
  async inspect<T>(key: string, schema: z.ZodType<T>): Promise<Inspected<T>> {
    try {
      return { header: (await this.read(key, schema)).header };
    } catch (error) {
      if (!isDamage(error)) throw error;
      return { damage: error.message };
    }
  }

  async find<T>(key: string, schema: z.ZodType<T>): Promise<ArchivedObject<T> | undefined> {
    this.#signal?.throwIfAborted();
    this.#reads += 1;
    const bytes = await this.#store.get(key, this.#signal);
    if (bytes === undefined) return undefined;
    const corrupt = (why: string): Error =>
      backupDamaged(`${this.nameOf(key)} is corrupt: ${why}.`);
    const envelope = decodeEnvelope(bytes);
    if (envelope === undefined) throw corrupt('it does not start like a backup object');
    const { version, digest, compressed } = envelope;
    if (version !== FORMAT_VERSION) {
      throw backupDamaged(
        `${this.nameOf(key)} has format version ${version}, and this release reads version ${FORMAT_VERSION}.`,
      );
    }
    const actual = await this.#codec.sha256(compressed);
    if (actual.some((byte, at) => byte !== digest[at])) throw corrupt('its checksum is wrong');
    const { header, frames } = decodeBody(await this.#codec.decompress(compressed));
    if (keyedSchema.safeParse(header).data?.key !== key) {
      throw corrupt('it was written under another name');
    }
    const parsed = schema.safeParse(header);
    if (!parsed.success) throw corrupt('its header is invalid');
    return { header: parsed.data, frames };
  }

  /** Lists the keys below a prefix. The store may ignore `hints` and return more keys than they ask for. */
  async list(prefix: string, hints?: ListHints): Promise<readonly string[]> {
    const listed = await this.#store.list(prefix, this.#signal, hints);
    this.#reads += Math.max(1, Math.ceil(listed.length / KEYS_PER_PAGE));
    return listed;
  }

  /** Like `list`, for WAL chunks and other objects whose number has no bound. Loops over pages must not be nested. */
  async *pages(prefix: string, hints?: ListHints): AsyncGenerator<readonly string[], undefined> {
    if (this.#store.pages === undefined) {
      yield await this.list(prefix, hints);
      return;
    }
    for await (const page of this.#store.pages(prefix, this.#signal, hints)) {
      this.#signal?.throwIfAborted();
      this.#reads += 1;
      yield page;
    }
  }

  /** The names of the folders directly below a prefix. */
  async folders(prefix: string): Promise<readonly string[]> {
    const listed = await this.list(prefix, { isShallow: true });
    return [
      ...new Set(listed.flatMap((key) => /^[^/]+(?=\/)/.exec(key.slice(prefix.length)) ?? [])),
    ];
  }

  async remove(keys: readonly string[]): Promise<void> {
    await inParallel(keys, (key) => this.#store.remove(key, this.#signal));
  }
}
