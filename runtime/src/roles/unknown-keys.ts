/**
 * Finds keys in an application's definitions that the runtime would ignore. Node runs TypeScript without checking
 * types, so a misspelled key can reach the runtime.
 */
import type { Logger } from '../foundation/logger.ts';
import { didYouMean } from '../foundation/suggest.ts';
import type { PartOptions } from '../storage/core/spaces/space-definition.ts';
import type { AdminFunction } from './api/admin-function.ts';
import type { Migration } from './api/define-migration.ts';
import type { RoleDefinition } from './api/define-role.ts';
import type { RoleTask } from './api/role-task.ts';
import {
  type FieldDeclaration,
  type IndexDeclaration,
  isDeclaredSpace,
} from './api/spaces/define-space.ts';
import type { SpaceDefinition } from './api/spaces/space-definition.ts';

/** The keys of `T` as a list; the compiler rejects a missing or an extra one. */
export function keysOf<T>(keys: Record<keyof T, 0>): readonly string[] {
  return Object.keys(keys);
}

const ROLE_KEYS = keysOf<RoleDefinition>({
  name: 0,
  section: 0,
  dependencies: 0,
  permanent: 0,
  hidden: 0,
  config: 0,
  spaces: 0,
  functions: 0,
  steps: 0,
  jobs: 0,
  streams: 0,
  init: 0,
  validateConfig: 0,
  onPatch: 0,
  applyConfig: 0,
  stop: 0,
  rpc: 0,
  service: 0,
  tasks: 0,
  admin: 0,
  getIssues: 0,
  resolveConflict: 0,
  graphql: 0,
});
const TASK_KEYS = keysOf<RoleTask>({ everyMs: 0, run: 0 });
const ADMIN_KEYS = keysOf<AdminFunction>({ usage: 0, args: 0, call: 0 });
const MIGRATION_KEYS = keysOf<Migration>({ name: 0, up: 0 });
const SPACE_KEYS = keysOf<SpaceDefinition>({
  name: 0,
  format: 0,
  indexes: 0,
  engine: 0,
  ack: 0,
  isSync: 0,
  shardingKey: 0,
  isReference: 0,
});
const FIELD_KEYS = keysOf<FieldDeclaration>({
  name: 0,
  type: 0,
  isNullable: 0,
  collation: 0,
  isBigint: 0,
});
const INDEX_KEYS = keysOf<IndexDeclaration>({ name: 0, unique: 0, parts: 0, type: 0, sequence: 0 });
const PART_KEYS = keysOf<PartOptions>({
  field: 0,
  path: 0,
  type: 0,
  collation: 0,
  isNullable: 0,
  excludeNull: 0,
});

/** Returns one warning per key of `given` that is not in `known`. */
export function unknownKeys(place: string, given: unknown, known: readonly string[]): string[] {
  if (typeof given !== 'object' || given === null) return [];
  return Object.keys(given)
    .filter((key) => !known.includes(key))
    .map((key) => `${place}: unknown key "${key}" is ignored${didYouMean(key, known)}`);
}

export function unknownRoleKeys(role: Pick<RoleDefinition, 'name' | 'tasks' | 'admin'>): string[] {
  const place = `role "${role.name}"`;
  return [
    ...unknownKeys(place, role, ROLE_KEYS),
    ...Object.entries(role.tasks ?? {}).flatMap(([name, task]) =>
      unknownKeys(`${place}, task "${name}"`, task, TASK_KEYS),
    ),
    ...Object.entries(role.admin ?? {}).flatMap(([name, fn]) =>
      unknownKeys(`${place}, admin function "${name}"`, fn, ADMIN_KEYS),
    ),
  ];
}

export function unknownMigrationKeys(migration: Migration): string[] {
  return unknownKeys(`migration "${migration.name}"`, migration, MIGRATION_KEYS);
}

export function unknownSpaceKeys(space: SpaceDefinition): string[] {
  if (isDeclaredSpace(space)) return [];
  return [
    ...unknownKeys(`space "${space.name}"`, space, SPACE_KEYS),
    ...unknownFieldKeys(space.name, space.format),
    ...listOf(space.indexes).flatMap((index) => unknownIndexKeys(space.name, index)),
  ];
}

export function unknownFieldKeys(space: string, fields: readonly FieldDeclaration[]): string[] {
  return listOf(fields).flatMap((field) =>
    unknownKeys(`space "${space}", field "${field.name}"`, field, FIELD_KEYS),
  );
}

export function unknownIndexKeys(space: string, index: IndexDeclaration): string[] {
  const place = `space "${space}", index "${index.name}"`;
  return [
    ...unknownKeys(place, index, INDEX_KEYS),
    ...listOf(index.parts).flatMap((part, at) =>
      unknownKeys(`${place}, parts[${at}]`, part, PART_KEYS),
    ),
  ];
}

/** Treats a missing list as empty. Even a required list is missing at run time if its key is misspelled. */
function listOf<T>(list: readonly T[] | undefined): readonly T[] {
  return list ?? [];
}

/** Returns a function that logs each warning only once, although definitions are applied at every config change. */
export function keyWarner(logger: Logger): (warnings: readonly string[]) => void {
  const logged = new Set<string>();
  return (warnings) => {
    for (const warning of warnings) {
      // `tonearm up` shows these warnings to the user, and finds them in the log by this exact message.
      if (!logged.has(warning)) logger.warn({ warning }, 'unknown key in a definition');
      logged.add(warning);
    }
  };
}
