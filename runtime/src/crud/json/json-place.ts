/**
 * Converts the JSON of a field, or of a value inside one. A nested value has the type that an index gives its path, or
 * else the one in the space's declaration. Without either, a string stays a string, whatever it looks like.
 */
import type { DeclaredSpace } from '../../roles/api/spaces/define-space.ts';
import { ANY_ITEM, stepsOfPath } from '../../roles/api/spaces/field-shapes.ts';
import { NestedType } from '../../roles/api/spaces/nested-types.ts';
import type { PathStep } from '../../storage/core/field-path.ts';
import type { FieldType } from '../../storage/core/spaces/field-types.ts';
import { type PartPlace, pathOf } from '../../storage/core/spaces/index-paths.ts';
import type { SpaceDefinition } from '../../storage/core/spaces/space-definition.ts';
import { type NamedType, valueFromJson } from './crud-json-values.ts';
import { JsonNumber } from './json-numbers.ts';

/** A stored type, with the steps that lead from a place to the value that has it. */
interface StoredType {
  readonly steps: readonly PathStep[];
  readonly type: FieldType;
}

/** A field, or a path into it. `name` is that of the field. */
export interface JsonPlace extends NamedType {
  /** The indexed paths that lead further. */
  readonly paths: readonly StoredType[];
  readonly declared: NestedType | undefined;
  /** Whether `type` applies only to strings, as for a union of a number and a decimal. */
  readonly keepsNumbers?: boolean | undefined;
}

export type FieldPlaces = readonly JsonPlace[];

const known = new WeakMap<SpaceDefinition, readonly [DeclaredSpace | undefined, FieldPlaces]>();

export function fieldPlaces(space: SpaceDefinition, declaration?: DeclaredSpace): FieldPlaces {
  const last = known.get(space);
  if (last !== undefined && last[0] === declaration) return last[1];
  const nested = space.indexes
    .flatMap(({ parts }) => parts)
    .filter(({ path }) => path !== undefined);
  const places = space.format.map(({ name, type }, at) => ({
    name,
    type,
    paths: nested
      .filter(({ field }) => field === at)
      .map((part) => ({ steps: stepsOfPath(pathOf(part)), type: part.type })),
    declared: declaration && NestedType.fieldsOf(declaration).get(name),
  }));
  known.set(space, [declaration, places]);
  return places;
}

export function placeOf(fields: FieldPlaces, part: PartPlace | undefined): JsonPlace | undefined {
  const field = part && fields[part.field];
  if (part === undefined || field === undefined) return undefined;
  if (part.path === undefined) return { ...field, type: part.type ?? field.type };
  return stepsOfPath(pathOf(part)).reduce(inside, field);
}

function inside(outer: JsonPlace, step: PathStep): JsonPlace {
  const reached = outer.paths
    .filter(
      ({ steps: [first] }) => first === step || (first === ANY_ITEM && typeof step === 'number'),
    )
    .map(({ steps, type }) => ({ steps: steps.slice(1), type }));
  const indexed = reached.find(({ steps, type }) => steps.length === 0 && type !== 'scalar')?.type;
  const declared = outer.declared?.at(step);
  const isNarrower =
    indexed === undefined || (indexed === 'number' && declared?.type === 'decimal');
  return {
    name: outer.name,
    type: isNarrower ? (declared?.type ?? 'any') : indexed,
    paths: reached.filter(({ steps }) => steps.length > 0),
    declared,
    keepsNumbers: isNarrower && declared?.allowsNumbers,
  };
}

export function readAt(place: JsonPlace | undefined, json: unknown): unknown {
  if (place === undefined || (place.declared === undefined && place.paths.length === 0))
    return valueFromJson(place, json);
  if (typeof json === 'number' || json instanceof JsonNumber)
    return valueFromJson(place.keepsNumbers === true ? { ...place, type: 'any' } : place, json);
  if (typeof json !== 'object' || json === null) return valueFromJson(place, json);
  if (Array.isArray(json)) return json.map((item, at) => readAt(inside(place, at), item));
  const map = { ...place, declared: place.declared?.narrowedTo(json as Record<string, unknown>) };
  return Object.fromEntries(
    Object.entries(json).map(([key, item]) => [key, readAt(inside(map, key), item)]),
  );
}
