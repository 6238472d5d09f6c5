/** The spaces that roles declare. Several roles may list the same declaration. */
import { isSharded } from '../storage/core/buckets/sharding-metadata.ts';
import { REFERENCE_SPACES_MAX } from '../storage/core/spaces/reference-spaces.ts';
import { completeDefinition } from '../storage/core/spaces/space-definition.ts';
import type { RoleDefinition } from './api/define-role.ts';
import {
  type DeclaredSpace,
  type DeclaredTotal,
  isDeclaredSpace,
  isTotal,
  totalsOf,
} from './api/spaces/define-space.ts';

type Declaring = Pick<RoleDefinition, 'name' | 'spaces'>;

interface Listed {
  readonly role: string;
  readonly space: DeclaredSpace;
}

export function spacesOf(roles: readonly (Declaring | undefined)[]): readonly DeclaredSpace[] {
  return [...new Set(roles.flatMap((role) => role?.spaces ?? []))];
}

/** Returns the names of the spaces in which each replica set has rows of its own. */
export function unshardedAmong(spaces: readonly DeclaredSpace[]): readonly string[] {
  return spaces
    .filter((space) => space.isReference !== true && !isSharded(completeDefinition(space)))
    .map(({ name }) => name);
}

/** Finds the declaration of a space or a total. */
export function findSpace(roles: Iterable<Declaring>, name: string): DeclaredSpace | undefined {
  for (const { spaces = [] } of roles)
    for (const space of spaces) {
      if (space.name === name) return space;
      const total =
        name.startsWith(space.name) && totalsOf(space).find((each) => each.name === name);
      if (total) return total;
    }
  return undefined;
}

export function findTotal(roles: Iterable<Declaring>, name: string): DeclaredTotal | undefined {
  const found = findSpace(roles, name);
  return isTotal(found) ? found : undefined;
}

/** Validates the spaces that the roles declare, and throws a `TypeError` for the first mistake. */
export function checkSpaces(roles: readonly Declaring[]): void {
  const seen = new Map<string, Listed>();
  for (const { name: role, spaces = [] } of roles) {
    for (const [at, space] of spaces.entries()) {
      if (!isDeclaredSpace(space)) {
        throw new TypeError(
          `role "${role}", spaces[${at}]: it must come from defineSpace({ name, fields, primaryKey, shardingKey })`,
        );
      }
      if (isTotal(space)) {
        throw new TypeError(
          `role "${role}", spaces[${at}]: "${space.name}" is a total. List only its space, "${space.totalOf}".`,
        );
      }
      const other = seen.get(space.name);
      if (other !== undefined && other.space !== space) {
        throw new TypeError(
          `role "${role}", space "${space.name}": role "${other.role}" has another declaration with this name. Declare it once, and list it in both roles.`,
        );
      }
      seen.set(space.name, { role, space });
    }
  }
  checkTotalNames(seen);
  const extra = [...seen.values()].filter(({ space }) => space.isReference)[REFERENCE_SPACES_MAX];
  if (extra === undefined) return;
  throw new TypeError(
    `role "${extra.role}", space "${extra.space.name}": an application can have at most ${REFERENCE_SPACES_MAX} reference spaces. Combine some, or give them a sharding key.`,
  );
}

function checkTotalNames(seen: ReadonlyMap<string, Listed>): void {
  const totals = new Set<string>();
  for (const { role, space } of seen.values())
    for (const { name } of totalsOf(space)) {
      if (seen.has(name) || totals.has(name))
        throw new TypeError(
          `role "${role}", space "${space.name}": its total is read under the name "${name}", which is taken. Rename the total.`,
        );
      totals.add(name);
    }
}
