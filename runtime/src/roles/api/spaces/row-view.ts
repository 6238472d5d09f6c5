/**
 * Translates between a declaration and its stored space. Code uses the declared names of fields, and the database uses
 * the stored ones (`storedAs`). Retired fields exist only in the database.
 */
import { ClusterError } from '../../../foundation/errors.ts';
import { rememberAs, rememberCopy } from '../../../net/core/values/remembered.ts';
import { setKey, type Value } from '../../../net/core/values/values.ts';
import { BUCKET_ID } from '../../../storage/core/buckets/sharding-metadata.ts';
import { type FieldFormat, fitsField } from '../../../storage/core/spaces/field-types.ts';
import {
  type Access,
  accessShapeOf,
  judgeAccess,
} from '../../../storage/core/spaces/judge-access.ts';
import { encodeMissingValue, valueOfNil } from '../../../storage/core/spaces/missing-values.ts';
import {
  completeDefinition,
  type SpaceDefinition,
} from '../../../storage/core/spaces/space-definition.ts';
import { type DeclaredSpace, type DefinedSpace, isDeclaredSpace, isTotal } from './define-space.ts';
import type { FieldSpec, FieldSpecs } from './space-declaration.ts';
import { withDefaults } from './space-validator.ts';
import { fieldSpec } from './stored-space.ts';
import { withDeclaredTypes } from './typed-conditions.ts';

type Row = Readonly<Record<string, unknown>>;

export interface ViewField {
  /** The declared name. */
  readonly name: string;
  readonly stored: string;
  readonly format: FieldFormat;
  readonly spec: FieldSpec;
  /** A declaration of this field alone. Validators are cached by the identity of such an object. */
  readonly alone: FieldSpecs;
}

const views = new WeakMap<DefinedSpace, RowView>();
/** The field at the start of a path, such as `address` in `address.city` and in `["address"].city`. */
const PATH_HEAD = /^(?:\.?([^.[]+)|\["([^"]*)"\]|\['([^']*)'\])/;

export class RowView {
  readonly name: string;
  /** The fields that rows have. */
  readonly fields: readonly ViewField[];
  readonly retired: readonly ViewField[];
  readonly isRenamed: boolean;
  readonly #declared: DeclaredSpace | undefined;
  readonly #definition: SpaceDefinition;
  readonly #byName: ReadonlyMap<string, ViewField>;
  readonly #byStored: ReadonlyMap<string, ViewField>;
  /** The stored name of each declared index. */
  readonly #indexes: ReadonlyMap<string, string>;
  /** The fields that cannot be null but may be stored with a missing value, so that the engine would accept nil. */
  readonly #defaulted: readonly ViewField[];
  readonly #access = new WeakMap<SpaceDefinition, Access>();
  #constantDefaults: Readonly<Record<string, string>> | undefined;

  static of(space: DefinedSpace): RowView {
    const known = views.get(space);
    if (known !== undefined) return known;
    const view = new RowView(space);
    views.set(space, view);
    return view;
  }

  private constructor(space: DefinedSpace) {
    const definition = isTotal(space) ? space.stored.definition : completeDefinition(space);
    const { format } = definition;
    const listed = (specs: FieldSpecs): ViewField[] =>
      Object.entries(specs).flatMap(([name, given]) => {
        const spec = fieldSpec(given);
        const own = format.find((field) => field.name === (spec.storedAs ?? name));
        return own === undefined
          ? []
          : [{ name, stored: own.name, format: own, spec, alone: { [name]: spec } }];
      });
    const isDeclared = isDeclaredSpace(space);
    this.name = space.name;
    this.fields = isDeclared
      ? listed(space.fields)
      : format.map((own) => ({
          name: own.name,
          stored: own.name,
          format: own,
          spec: own,
          alone: {},
        }));
    this.retired = isDeclared ? listed(space.retiredFields ?? {}) : [];
    this.isRenamed = this.fields.some(({ name, stored }) => name !== stored);
    this.#declared = isDeclared ? space : undefined;
    this.#definition = definition;
    this.#byName = new Map(this.fields.map((field) => [field.name, field]));
    this.#byStored = new Map([...this.fields, ...this.retired].map((each) => [each.stored, each]));
    this.#indexes = new Map(isDeclared ? Object.entries(space.storedIndexNames ?? {}) : []);
    this.#defaulted = this.fields.filter(
      (field) => field.spec.default !== undefined && !fitsField(field.format, null),
    );
  }

  accessTo(stored: SpaceDefinition): Access {
    const known = this.#access.get(stored);
    if (known !== undefined) return known;
    const retired = this.retired.map((field) => field.stored);
    const access = judgeAccess(accessShapeOf(stored), accessShapeOf(this.#definition), retired);
    this.#access.set(stored, access);
    return access;
  }

  /**
   * Returns the first of these operands that names an index which is not stored as it is declared. An absent index that
   * is named after a field does not count, because a condition on that name then compares the field.
   */
  staleIndexIn(stored: SpaceDefinition, operands: readonly unknown[]): string | undefined {
    return this.accessTo(stored).staleIndexes.find(
      (index) =>
        operands.includes(index) &&
        (!this.#byStored.has(index) || stored.indexes.some(({ name }) => name === index)),
    );
  }

  /** Returns the constant defaults of the fields that cannot be null, as missing values by stored name. */
  constantDefaults(): Readonly<Record<string, string>> {
    if (this.#constantDefaults !== undefined) return this.#constantDefaults;
    const entries = [...this.fields, ...this.retired].flatMap((field) => {
      const { default: given } = field.spec;
      if (given === undefined || typeof given === 'function' || fitsField(field.format, null))
        return [];
      try {
        return [[field.stored, encodeMissingValue(this.defaultOf(field), field.format)] as const];
      } catch {
        // A default that does not fit its field is reported by the first write that needs it.
        return [];
      }
    });
    this.#constantDefaults = Object.fromEntries(entries);
    return this.#constantDefaults;
  }

  defaultOf({ name, spec, alone }: ViewField): unknown {
    if (spec.default === undefined) return null;
    return withDefaults({ name: this.name, fields: alone }, {})[name];
  }

  /** Finds a field, retired or not, by its stored name or by a path into it. */
  fieldStoredAs(path: string): ViewField | undefined {
    return this.#byStored.get(path) ?? this.#byStored.get(headOf(path)[0]);
  }

  hasIndexStoredAs(stored: string): boolean {
    return this.#definition.indexes.some(({ name }) => name === stored);
  }

  /** Translates the name of a field, or a path into one. Anything else is returned as it is. */
  storedPath<Path>(path: Path): Path | string {
    if (!this.isRenamed || typeof path !== 'string') return path;
    const whole = this.#byName.get(path);
    if (whole !== undefined) return whole.stored;
    const [head, rest] = headOf(path);
    const stored = this.#byName.get(head)?.stored ?? head;
    if (stored === head) return path;
    return /^[a-z_]\w*$/i.test(stored) ? stored + rest : `["${stored}"]${rest}`;
  }

  storedIndex<Name>(name: Name): Name | string {
    return (this.isRenamed && typeof name === 'string' && this.#indexes.get(name)) || name;
  }

  declaredIndex(stored: string): string {
    return [...this.#indexes].find(([, each]) => each === stored)?.[0] ?? stored;
  }

  declaredPath(path: string): string {
    const field = this.fieldStoredAs(path);
    return field !== undefined && path.startsWith(field.stored)
      ? field.name + path.slice(field.stored.length)
      : path;
  }

  /** Translates conditions. Malformed ones are left for their parser to reject. */
  storedConditions<Conditions>(conditions: Conditions): Conditions {
    const stored = this.isRenamed
      ? withOperands(conditions, (name) => this.#indexes.get(name) ?? this.storedPath(name))
      : conditions;
    return this.#declared === undefined ? stored : withDeclaredTypes(this.#declared, stored);
  }

  /** Translates update operations, and rejects null for a field in which it would stand for the missing value. */
  storedOperations<Operations>(operations: Operations): Operations {
    if (this.#defaulted.length > 0 && Array.isArray(operations))
      for (const operation of operations as readonly unknown[]) this.#checkAssignment(operation);
    return this.isRenamed ? withOperands(operations, (name) => this.storedPath(name)) : operations;
  }

  /** Returns the stored names of the fields with `schema` or `of` whose new values only the storage will know. */
  fieldsToCheck(operations: readonly (readonly unknown[])[]): readonly string[] {
    const stored = new Set<string>();
    for (const [operator, path] of operations) {
      if (typeof path !== 'string' || (operator === '=' && this.#byName.has(path))) continue;
      const field = this.#byName.get(path) ?? this.#byName.get(headOf(path)[0]);
      if (field !== undefined && (field.spec.schema ?? field.spec.of) !== undefined)
        stored.add(field.stored);
    }
    return [...stored];
  }

  /** Rejects a new row that has null for a field in which it would stand for the missing value. */
  requireValues(row: Row): void {
    for (const { name } of this.#defaulted) if (row[name] === null) throw this.#nullError(name);
  }

  /** Converts a new row that has its defaults. Retired fields get theirs here. */
  toStored(row: Row): Row {
    this.requireValues(row);
    if (!this.isRenamed && this.retired.length === 0) return row;
    const hidden = Object.keys(row).find((name) => this.isHidden(name));
    if (hidden !== undefined) throw this.unknownField(hidden);
    const stored = this.withStoredNames(row);
    for (const field of this.retired) stored[field.stored] = this.defaultOf(field);
    return stored;
  }

  /** Whether a name is not one of a row's fields, but the stored name of a renamed or retired field. */
  isHidden(name: string): boolean {
    return !this.#byName.has(name) && this.#byStored.has(name);
  }

  unknownField(name: string): ClusterError {
    const message = `The declaration of space "${this.name}" does not have a field "${name}".`;
    return new ClusterError('TUPLE_INVALID', { field: name, message });
  }

  withStoredNames(row: Row): Record<string, unknown> {
    const stored: Record<string, unknown> = {};
    for (const name of Object.keys(row))
      copyField(row, name, stored, this.#byName.get(name)?.stored ?? name);
    return stored;
  }

  /** Returns those declared fields that a stored row has, under their declared names. */
  withDeclaredNames(stored: Row): Record<string, unknown> {
    const row: Record<string, unknown> = {};
    for (const field of this.fields)
      if (Object.hasOwn(stored, field.stored)) copyField(stored, field.stored, row, field.name);
    return row;
  }

  /**
   * Converts a stored row, or throws SCHEMA_STALE if it is not as declared. `part` means that the caller asked for only
   * some fields. `past` means that the row was written earlier, so that a field which it lacks takes its default.
   */
  fromStored(stored: Row, kind: 'whole' | 'part' | 'past' = 'whole'): Record<string, unknown> {
    const row: Record<string, unknown> = {};
    for (const field of this.fields) {
      if (Object.hasOwn(stored, field.stored)) {
        if (!fitsField(field.format, stored[field.stored])) throw this.misfit(field);
        copyField(stored, field.stored, row, field.name);
      } else if (kind !== 'part') row[field.name] = this.#absentValue(field, stored, kind);
    }
    return row;
  }

  /** Adds the stored fields that the declaration does not mention to a result of `fromStored`. */
  addUndeclared(stored: Row, row: Record<string, unknown>): void {
    for (const name of Object.keys(stored))
      if (name !== BUCKET_ID && !this.#byStored.has(name) && !this.#byName.has(name))
        copyField(stored, name, row, name);
  }

  hasUndeclared(stored: Row): boolean {
    for (const name in stored) if (name !== BUCKET_ID && !this.#byStored.has(name)) return true;
    return false;
  }

  misfit({ name, format }: ViewField): ClusterError {
    return this.stale([
      `field "${name}" of a row holds a value that is not of type ${format.type}`,
    ]);
  }

  stale(reasons: readonly string[]): ClusterError {
    return new ClusterError('SCHEMA_STALE', {
      message: `Space "${this.name}" is not as this code declares it: ${reasons.join('; ')}. Retry when the rollout or migration has ended.`,
    });
  }

  #absentValue(field: ViewField, stored: Row, kind: 'whole' | 'past'): unknown {
    if (!this.hasUndeclared(stored)) {
      if (fitsField(field.format, null)) return null;
      const missingValue = kind === 'past' ? this.constantDefaults()[field.stored] : undefined;
      if (missingValue !== undefined) return valueOfNil(missingValue);
    }
    throw this.stale([`field "${field.stored}" is not stored`]);
  }

  #checkAssignment(operation: unknown): void {
    if (!Array.isArray(operation) || operation[0] !== '=' || operation[2] != null) return;
    const field = this.#defaulted.find(({ name }) => name === operation[1]);
    if (field !== undefined) throw this.#nullError(field.name);
  }

  #nullError(field: string): ClusterError {
    const message = `Field "${field}" of "${this.name}" cannot be null.`;
    return new ClusterError('TUPLE_INVALID', { field, message });
  }
}

function copyField(from: Row, name: string, to: Record<string, unknown>, as: string): void {
  setKey(to as Record<string, Value>, as, from[name] as Value);
  rememberAs(from, name, to, as);
}

function headOf(path: string): readonly [field: string, rest: string] {
  const [all = '', plain, inDouble, inSingle] = PATH_HEAD.exec(path) ?? [];
  return [plain ?? inDouble ?? inSingle ?? '', path.slice(all.length)];
}

/** Conditions and update operations both have their operand in the second place. */
function withOperands<List>(list: List, translate: (operand: string) => string): List {
  if (!Array.isArray(list)) return list;
  return (list as readonly unknown[]).map((each) => {
    if (!Array.isArray(each) || typeof each[1] !== 'string') return each;
    const copy = (each as readonly unknown[]).with(1, translate(each[1]));
    rememberCopy(each, copy);
    return copy;
  }) as List;
}
