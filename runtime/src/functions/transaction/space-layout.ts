/**
 * Maps the declared fields of a space to their positions in stored tuples. The stored format may have the fields in a
 * different order, and may have additional fields.
 */

import type { SuggestedIndexes } from '../../contract/admin/function-stats.ts';
import type { CrudSpace } from '../../crud/core/crud-space.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { exactItem, isRemembered } from '../../net/core/values/remembered.ts';
import {
  type DefinedSpace,
  isDeclaredSpace,
  isTotal,
} from '../../roles/api/spaces/define-space.ts';
import { RowView } from '../../roles/api/spaces/row-view.ts';
import { type Repeat, withDefaults } from '../../roles/api/spaces/space-validator.ts';
import { readRecords } from '../../sharding/core/migration-record.ts';
import { DEFAULT_SHARDING_FUNCTION } from '../../sharding/core/sharding-functions.ts';
import { readSharding } from '../../sharding/core/space-sharding.ts';
import { BUCKET_ID, bucketFieldIn } from '../../storage/core/buckets/sharding-metadata.ts';
import type { Reader } from '../../storage/core/engine.ts';
import type { Access } from '../../storage/core/spaces/judge-access.ts';
import type {
  IndexDefinition,
  IndexPart,
  SpaceDefinition,
} from '../../storage/core/spaces/space-definition.ts';
import { type SpaceMarks, spaceMarkOf } from '../core/space-marks.ts';
import { type Row, RowDecoder } from './row-decoder.ts';

/** Caches layouts by the stored definition, which the engine replaces with a new object whenever a space changes. */
const layouts = new WeakMap<SpaceDefinition, WeakMap<DefinedSpace, SpaceLayout>>();

export class SpaceLayout {
  readonly declared: DefinedSpace;
  readonly view: RowView;
  readonly access: Access;
  readonly stored: CrudSpace;
  readonly name: string;
  /** The position of the bucket id field, or undefined if the space is not sharded. */
  readonly bucketField: number | undefined;
  readonly isReference: boolean;
  /** What a job or a receipt records of a run that uses only this space. A total counts as its source. */
  readonly marks: SpaceMarks;
  /** The positions of the sharding key's fields. */
  readonly keyFields: readonly number[];
  /** The positions of the fields that no update may change. */
  readonly fixedFields: readonly number[];
  /** The positions of stored fields that this code does not declare, such as fields that a newer version has added. */
  readonly undeclaredFields: readonly number[];
  /** The position of each of `view.retired`, or -1 for one that is not stored. */
  readonly retiredFields: readonly number[];
  /** The sharding key's fields, as a filter compares them. */
  readonly keyParts: readonly IndexPart[];
  readonly decoder: RowDecoder;
  readonly #positions: ReadonlyMap<string, number>;
  readonly #lacksField: boolean;
  readonly #nils: readonly null[];

  static of(reader: Reader, declared: DefinedSpace): SpaceLayout {
    const definition = reader.space(declared.name);
    if (definition === undefined) {
      if (isTotal(declared) && reader.space(declared.totalOf) !== undefined)
        throw notBuilt(declared.name);
      throw new ClusterError('SCHEMA_MISSING', {
        message: `Space "${isTotal(declared) ? declared.totalOf : declared.name}" does not exist on this storage. List it in the "spaces" of the role.`,
      });
    }
    const known = layouts.get(definition)?.get(declared);
    if (known !== undefined) return known;
    const layout = new SpaceLayout(reader, declared, definition);
    layouts.set(definition, (layouts.get(definition) ?? new WeakMap()).set(declared, layout));
    return layout;
  }

  private constructor(reader: Reader, declared: DefinedSpace, definition: SpaceDefinition) {
    const sharding = readSharding(reader, definition) ?? {
      key: [],
      func: DEFAULT_SHARDING_FUNCTION,
    };
    const stored = definition.format.map(({ name }) => name);
    const view = RowView.of(declared);
    const names = view.fields.map((field) => field.stored);
    this.view = view;
    this.access = view.accessTo(definition);
    this.#lacksField = names.some((name) => !stored.includes(name));
    this.retiredFields = view.retired.map((field) => stored.indexOf(field.stored));
    this.declared = declared;
    this.stored = { definition, sharding };
    this.name = definition.name;
    this.bucketField = bucketFieldIn(definition);
    this.marks = [spaceMarkOf(definition.totalOf?.space ?? this.name)];
    this.isReference = definition.isReference === true;
    this.keyFields = sharding.key.map((name) => stored.indexOf(name));
    this.fixedFields = this.bucketField === undefined ? [] : [this.bucketField, ...this.keyFields];
    this.undeclaredFields = stored.flatMap((name, at) =>
      names.includes(name) || at === this.bucketField ? [] : [at],
    );
    this.keyParts = this.keyFields.map((field) => ({
      field,
      type: definition.format[field]?.type ?? 'scalar',
      isNullable: false,
    }));
    this.decoder = new RowDecoder(definition, view, this.keyFields[0]);
    this.#positions = new Map([
      ...stored.flatMap((name, at) => (view.isHidden(name) ? [] : [[name, at] as const])),
      ...view.fields.map((field) => [field.name, stored.indexOf(field.stored)] as const),
    ]);
    this.#nils = stored.map(() => null);
  }

  /** Returns the error for a space that this code cannot use at all now. */
  refusal(reader: Reader): ClusterError | undefined {
    const { kind, reasons } = this.access;
    if (kind === 'always') return undefined;
    // A field that is about to be added reads as null, unless a migration may be about to fill it.
    const isDue = this.#lacksField && readRecords(reader).some(({ state }) => state !== 'done');
    return kind === 'never' || isDue ? this.view.stale(reasons) : undefined;
  }

  /** Returns the names by which this code can ask for stored indexes. It must declare them as they are stored. */
  suggestionOf(indexes: readonly IndexDefinition[]): SuggestedIndexes | undefined {
    const names = indexes
      .filter(
        ({ name }) => this.view.hasIndexStoredAs(name) && !this.access.staleIndexes.includes(name),
      )
      .map(({ name }) => this.view.declaredIndex(name));
    return names.length === 0 ? undefined : { space: this.name, names };
  }

  /**
   * Validates a row against the declaration, and returns one value for each stored field. Values that are unchanged
   * since `given` was read keep their original MessagePack encoding.
   */
  toTuple(given: Row, repeat?: Repeat): unknown[] {
    const { declared } = this;
    const isDeclared = isDeclaredSpace(declared);
    const row = isDeclared ? withDefaults(declared, given, repeat) : given;
    const hasEncodings = isRemembered(given);
    const tuple: unknown[] = this.#nils.slice();
    for (const name of Object.keys(row)) {
      // A bucket id may have been copied from another row.
      if (isDeclared && name === BUCKET_ID) continue;
      const at = this.#positions.get(name) ?? this.#refuseField(name);
      if (at >= 0)
        tuple[at] = (hasEncodings ? exactItem(given, name, row[name]) : row[name]) ?? null;
      else if (row[name] != null) throw this.view.stale([`field "${name}" is not stored`]);
    }
    this.view.requireValues(row);
    if (this.retiredFields.length > 0) this.#fillRetired(tuple);
    return tuple;
  }

  #fillRetired(tuple: unknown[]): void {
    for (const [at, field] of this.view.retired.entries()) {
      const position = this.retiredFields[at] ?? -1;
      if (position >= 0) tuple[position] = this.view.defaultOf(field);
    }
  }

  #refuseField(name: string): never {
    if (this.view.isHidden(name)) throw this.view.unknownField(name);
    throw new ClusterError('TUPLE_INVALID', {
      field: name,
      message: `Space "${this.name}" has no field "${name}".`,
    });
  }
}

function notBuilt(total: string): ClusterError {
  return new ClusterError('SCHEMA_STALE', {
    message: `Total "${total}" has not been built yet, or has been dropped. Retry when the rollout, the migration or the upgrade of Tonearm has ended. A role must list its space in "spaces".`,
  });
}
