/**
 * Replays a replica set's snapshot and WAL into a private engine, but only the schema and the rows of one key. Memory
 * therefore follows the key's size.
 *
 * Rows are recognized by the names of the key's fields in any space, because a migration may build a space under another
 * name, and a snapshot may have the sharding metadata after the rows.
 */

import { ClusterError } from '../../../foundation/errors.ts';
import { MsgpackWriter } from '../../../net/core/msgpack/encode.ts';
import { skip } from '../../../net/core/msgpack/skip.ts';
import { COPY_PREFIX } from '../../../schema/migrations/core/withdrawal.ts';
import { MIGRATION_SPACE } from '../../../sharding/core/migration-record.ts';
import { BUCKET_SPACE } from '../../../storage/core/buckets/bucket-row.ts';
import { saysSharding } from '../../../storage/core/buckets/sharding-metadata.ts';
import { MemoryEngine } from '../../../storage/core/memory/memory-engine.ts';
import type { MemorySpace } from '../../../storage/core/memory/memory-space.ts';
import {
  fieldCount,
  firstField,
  integerAt,
} from '../../../storage/core/memory/tuples/raw-values.ts';
import { writeKeyOf } from '../../../storage/core/memory/tuples/write-key-of.ts';
import { type Row, RowCodec, rowKinds } from '../../../storage/core/rows.ts';
import { ERASURE_SPACE, isOwnSpace } from '../../../storage/core/spaces/own-spaces.ts';
import type { SpaceDefinition } from '../../../storage/core/spaces/space-definition.ts';
import type { Erasures } from '../erasure/core/erasure-rows.ts';
import { doneMigrations, readRows, requireSize, type SpaceRows } from './key-rows.ts';
import {
  type KeyedSpace,
  keyedSpaces,
  matches,
  type Pattern,
  type WantedKey,
} from './keyed-space.ts';

export interface PastRows {
  /** The rows of each requested space, in the order of the request. */
  readonly spaces: readonly SpaceRows[];
  readonly migrations: string[];
  readonly warnings: readonly string[];
  /** The time of the key's last erasure by then. */
  readonly lastErasure: number | undefined;
}

const EVERY_ROW: Pattern = new Map();

export class KeyReplay {
  readonly #engine = new MemoryEngine();
  readonly #codec = new RowCodec();
  readonly #writer = new MsgpackWriter();
  readonly #patterns = new Map<number, readonly Pattern[]>();
  readonly #spaces: readonly KeyedSpace[];
  readonly #ignored: readonly string[];

  /** `spaces` have today's schema. `ignored` names today's other spaces. */
  constructor(spaces: readonly KeyedSpace[], ignored: readonly string[]) {
    this.#spaces = spaces;
    this.#ignored = ignored;
    this.#engine.beginLoad();
  }

  apply(payload: Uint8Array): void {
    let at = firstField(payload, 0);
    for (let left = fieldCount(payload, 0); left > 0; left--) {
      const end = skip(payload, at);
      const kind = payload[firstField(payload, at)];
      if (kind === rowKinds.replace || kind === rowKinds.delete) this.#applyWrite(payload, at, end);
      else this.#applyOther(this.#codec.decodeRow(payload, at));
      at = end;
    }
  }

  /** Keeps the memory bounded. The caller calls it after every few batches. */
  checkSize(): void {
    while (this.#engine.collectGarbage());
    const sizes = this.#engine.catalog
      .inOrder()
      .map(({ size, tupleBytes }) => ({ rows: size, bytes: tupleBytes }));
    requireSize(sizes, 'export', 'had, between the backup and that time, at least');
  }

  finish(wanted: WantedKey, erasures?: Erasures): PastRows {
    this.#engine.endLoad();
    const reader = this.#engine.begin();
    const past = keyedSpaces(reader, wanted);
    const spaces = this.#spaces.map(({ name, sharding, bucketId }): SpaceRows => {
      if (reader.space(name) === undefined)
        return { name, fields: null, rows: 0, tuples: new Uint8Array() };
      const then = past.find((one) => one.name === name);
      if (then?.bucketId === bucketId && then.sharding.key.join() === sharding.key.join())
        return readRows(reader, then);
      throw new ClusterError('SCHEMA_CONFLICT', {
        message: `Space "${name}" had another sharding key at that time. Name only other spaces with --space.`,
      });
    });
    const warnings = past
      .filter(
        ({ name }) => !this.#ignored.includes(name) && !spaces.some((one) => one.name === name),
      )
      .map(({ name }) => `Space "${name}" has been dropped or renamed since, and is left out.`);
    const lastErasure = erasures?.latest(reader, this.#spaces);
    return { spaces, migrations: doneMigrations(reader), warnings, lastErasure };
  }

  #applyWrite(payload: Uint8Array, at: number, end: number): void {
    const kindAt = firstField(payload, at);
    const space = this.#engine.catalog.findId(integerAt(payload, kindAt + 1));
    if (space === undefined) return;
    const tupleAt = skip(payload, kindAt + 1);
    const isDelete = payload[kindAt] === rowKinds.delete;
    const isOwn =
      !isDelete && this.#patternsOf(space).some((one) => matches(one, payload, tupleAt));
    if (!isOwn && space.size === 0) return;
    const writer = this.#writer;
    writer.length = 0;
    writer.arrayHeader(1);
    if (isOwn || isDelete) writer.raw(payload, at, end);
    else {
      // Another key's row replaces a row of this key if it has the same primary key.
      writer.arrayHeader(3);
      writer.value(rowKinds.delete);
      writer.raw(payload, kindAt + 1, tupleAt);
      writeKeyOf(space.primary().definition, payload, tupleAt, writer);
    }
    this.#engine.apply(writer.bytes);
  }

  #applyOther(row: Row): void {
    if (row.kind === 'set-sequence' || row.kind === 'create-total') return;
    if (row.kind === 'alter-space') this.#requireFollowed(row);
    this.#patterns.clear();
    if (row.kind !== 'create-space') this.#engine.apply(this.#codec.encode([row]));
    // An engine without a bucket table hides no row, even if its bucket was in transit.
    else if (row.definition.name !== BUCKET_SPACE) {
      const definition = { ...row.definition };
      delete definition.engine;
      delete definition.totals;
      this.#engine.apply(this.#codec.encode([{ ...row, definition }]));
    }
  }

  /** A space whose former name is in use again was filtered as that other space, so its rows may be missing. */
  #requireFollowed({ space, name }: Extract<Row, { kind: 'alter-space' }>): void {
    const former = this.#engine.catalog.findId(space)?.name ?? name;
    const wanted = this.#spaces.map((one) => one.name);
    if (
      former === name ||
      !wanted.includes(name) ||
      ![...wanted, ...this.#ignored].includes(former)
    )
      return;
    throw new ClusterError('SCHEMA_CONFLICT', {
      message: `Space "${name}" was called "${former}" in the backup, as another space is now. Choose a time after a later backup.`,
    });
  }

  #patternsOf({ id, definition }: MemorySpace): readonly Pattern[] {
    const known = this.#patterns.get(id);
    if (known !== undefined) return known;
    const patterns = this.#findPatterns(definition);
    this.#patterns.set(id, patterns);
    return patterns;
  }

  #findPatterns({ name, format }: SpaceDefinition): readonly Pattern[] {
    if (name === MIGRATION_SPACE || saysSharding(name)) return [EVERY_ROW];
    if (name === ERASURE_SPACE) return this.#spaces.map(({ bucketId }) => new Map([[0, bucketId]]));
    const final = name.startsWith(COPY_PREFIX) ? name.slice(COPY_PREFIX.length) : name;
    if (isOwnSpace(final) || this.#ignored.includes(final)) return [];
    const same = this.#spaces.filter((space) => space.name === final);
    return (same.length > 0 ? same : this.#spaces)
      .map(({ definition, pattern }) => {
        const formerOf = (field: number): number =>
          format.findIndex((one) => one.name === definition.format[field]?.name);
        return new Map([...pattern].map(([field, value]) => [formerOf(field), value]));
      })
      .filter((pattern) => !pattern.has(-1));
  }
}
