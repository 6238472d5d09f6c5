/** The config sections of roles as their schemas parse them, for `context.config.own` and `context.config.of`. */
import type { Sections } from '../contract/cluster-config.ts';
import { ClusterError } from '../foundation/errors.ts';
import { protectedData } from '../foundation/protected-data.ts';
import type { RoleDefinition } from './api/define-role.ts';
import { checkSchema, parseSection } from './validate-role.ts';

/** Caches the parsed sections for each version of the cluster config, because routes read them on every request. */
const parsed = new WeakMap<Sections, WeakMap<RoleDefinition, () => unknown>>();

export function configOf(role: RoleDefinition, sections: Sections): unknown {
  const byRole = parsed.get(sections) ?? new WeakMap<RoleDefinition, () => unknown>();
  const known = byRole.get(role);
  if (known !== undefined) return known();
  // Only the instances that run a role validate its section, so the section may be invalid when another role reads it.
  const refusal = checkSchema(role, sections);
  if (refusal !== undefined) {
    const message = `The config of role "${role.name}" is invalid: ${refusal.message}`;
    throw new ClusterError('ROLE_FAILED', { message });
  }
  const section = parseSection(role, sections);
  // Without a schema, the section is frozen.
  const config = role.config === undefined ? (): unknown => section : protectedData(section);
  parsed.set(sections, byRole.set(role, config));
  return config();
}
