/** Finds grants that allow nothing. A misspelt one is rejected, and the others are stored, because a space may come later. */
import type { GrantLists, User } from '@tonearm/runtime/internal/contract';
import { suggest } from '@tonearm/runtime/internal/wire';

export type Login = Pick<User, 'role' | 'grants'>;

/** What the cluster has. A list is absent if it could not be read completely. */
export interface Known {
  readonly spaces?: readonly string[] | undefined;
  /** The names have the form ROLE/FUNCTION. */
  readonly functions?: readonly { readonly name: string; readonly kind: string }[] | undefined;
  readonly executeGrants?: readonly string[] | undefined;
}

/** The instance lists neither `*` nor the grants for built-in functions. */
const UNLISTED_FUNCTION = /^(\*$|(box|cartridge|crud|ddl|queue|vshard)\.)/;

export type GivenGrants = { readonly [Kind in keyof GrantLists]?: readonly string[] | undefined };

/** Describes the first grant that was meant for a space of another spelling. The instance checks those of functions. */
export function findMisspeltGrant(given: GivenGrants, known: Known): string | undefined {
  const { spaces = [] } = known;
  for (const kind of ['read', 'write'] as const)
    for (const name of unknownSpaces(given[kind] ?? [], known)) {
      const meant = suggest(name, spaces);
      if (meant !== undefined)
        return `--${kind}: the cluster has no space "${name}"; did you mean "${meant}"? If it is a new space, create it first.`;
    }
  return undefined;
}

/** Describes the first grant to revoke that the user does not have, whose revocation would take nothing away. */
export function findUnheldGrant(given: GivenGrants, held: GrantLists): string | undefined {
  for (const kind of ['read', 'write', 'execute'] as const) {
    const name = given[kind]?.find((one) => !held[kind].includes(one));
    if (name !== undefined)
      return `--${kind}: the user has no grant "${name}". Its ${kind} grants are: ${held[kind].join(', ') || 'none'}.`;
  }
  return undefined;
}

export function grantWarnings({ role, grants }: Login, known: Known): string[] {
  if (grants === undefined) return [];
  const { functions = [] } = known;
  const warnings: string[] = [];
  if (role === 'viewer' && grants.write.length > 0)
    warnings.push(
      'the write grants have no effect, because a viewer cannot write. They need the role editor.',
    );
  for (const name of unknownSpaces([...grants.read, ...grants.write], known))
    warnings.push(`the cluster has no space "${name}", so that grant allows nothing yet.`);
  for (const grant of grants.execute) {
    if (!UNLISTED_FUNCTION.test(grant) && known.executeGrants?.includes(grant) === false)
      warnings.push(`no function matches "${grant}", so that grant allows nothing yet.`);
    const isMutation = functions.some(
      ({ name, kind }) => dotted(name) === grant && kind === 'mutation',
    );
    if (role === 'viewer' && isMutation)
      warnings.push(
        `the execute grant "${grant}" has no effect, because a viewer cannot run a mutation. It needs the role editor.`,
      );
  }
  return warnings;
}

/** System spaces, whose names start with an underscore, are not listed. */
function unknownSpaces(names: readonly string[], { spaces }: Known): readonly string[] {
  return [...new Set(names)].filter(
    (name) => name !== '*' && !name.startsWith('_') && spaces?.includes(name) === false,
  );
}

function dotted(name: string): string {
  return name.replace(/\/(?=[^/]*$)/, '.');
}
