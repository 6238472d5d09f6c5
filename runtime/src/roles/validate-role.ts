/**
 * Validates a proposed config for one role, first with its schema and then with its `validateConfig`.
 *
 * A role rejects the config by throwing or by missing the deadline. A result that arrives later is ignored.
 */
import { withIncludes } from '../config/core/file-includes.ts';
import type { Sections } from '../contract/cluster-config.ts';
import type { Json } from '../contract/json.ts';
import { isolateDefaults } from '../contract/parsing/isolate-defaults.ts';
import type { Refusal } from '../contract/two-phase.ts';
import { within } from '../foundation/async/within.ts';
import type { Clock } from '../foundation/clock.ts';
import { ClusterError } from '../foundation/errors.ts';
import type { RoleDefinition } from './api/define-role.ts';

export interface Patience {
  readonly clock: Clock;
  /** The deadline on the monotonic clock. */
  readonly deadlineMs: number;
}

/** Returns a config section, frozen. All roles share the same object, so any write to it must fail at once. */
export function frozenSection(sections: Sections, name: string): Json | undefined {
  return Object.hasOwn(sections, name) ? frozen(withIncludes(sections, name)) : undefined;
}

export function frozen(value: Json | undefined): Json | undefined {
  if (typeof value === 'object' && value !== null && !Object.isFrozen(value)) {
    for (const part of Object.values(value)) frozen(part);
    Object.freeze(value);
  }
  return value;
}

function sectionOf(role: RoleDefinition, sections: Sections): Json | undefined {
  return frozenSection(sections, nameOf(role));
}

function nameOf({ name, section = name }: RoleDefinition): string {
  return section;
}

export function parseSection(role: RoleDefinition, sections: Sections): unknown {
  const section = sectionOf(role, sections);
  if (role.config === undefined) return section;
  isolateDefaults(role.config);
  return role.config.parse(section);
}

export async function validateRole(
  role: RoleDefinition,
  next: Sections,
  previous: Sections | undefined,
  patience: Patience,
): Promise<Refusal | undefined> {
  try {
    const refusal = checkSchema(role, next);
    if (refusal !== undefined) return refusal;
    const before = previous === undefined ? undefined : previousConfig(role, previous);
    const answer = role.validateConfig?.(parseSection(role, next), before);
    // The result of `validateConfig` is ignored. It only has to finish by the deadline without throwing.
    const leftMs = patience.deadlineMs - patience.clock.monotonicMs();
    if (await within(patience.clock, leftMs, Promise.resolve(answer))) return undefined;
    return {
      code: 'CONFIG_INVALID',
      field: `sections.${nameOf(role)}`,
      message:
        `role "${role.name}" timed out while validating the config. Its ` +
        'validateConfig must return quickly, and must not wait for a config change.',
    };
  } catch (error) {
    const reason = error instanceof Error ? error.message : `validateConfig threw ${String(error)}`;
    const field = error instanceof ClusterError ? error.field : undefined;
    return {
      code: 'CONFIG_INVALID',
      field: field ?? `sections.${nameOf(role)}`,
      message: `role "${role.name}" refuses the config: ${reason}`,
    };
  }
}

export function checkSchema(role: RoleDefinition, sections: Sections): Refusal | undefined {
  const issue = role.config?.safeParse(sectionOf(role, sections)).error?.issues[0];
  if (issue === undefined) return undefined;
  const path = issue.path.map((part) =>
    typeof part === 'number' ? `[${part}]` : `.${String(part)}`,
  );
  const field = `sections.${nameOf(role)}${path.join('')}`;
  return { code: 'CONFIG_INVALID', field, message: `${field}: ${issue.message}` };
}

/** Parses the role's previous section. Returns undefined if that no longer matches the role's current schema. */
function previousConfig(role: RoleDefinition, previous: Sections): unknown {
  try {
    return parseSection(role, previous);
  } catch {
    return undefined;
  }
}
