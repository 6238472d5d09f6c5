/**
 * Converts the application's own sections of the cluster config (the "user sections", as opposed to system sections
 * such as `topology`) to and from one YAML map. That is the format of Cartridge's `/admin/config` endpoint.
 */

import { type Sections, SYSTEM_SECTIONS } from '../contract/cluster-config.ts';
import { jsonSchema } from '../contract/json.ts';
import {
  hasMoreLevels,
  SECTION_LEVELS_MAX,
  tooManyLevels,
} from '../contract/parsing/section-levels.ts';
import { loadYaml, YamlError } from '../contract/parsing/yaml.ts';
import type { ConfigPatch } from '../contract/two-phase.ts';
import { ClusterError } from '../foundation/errors.ts';
import { patchSections } from './core/apply-patch.ts';
import { requireChangeLimits, requireYamlLimits } from './core/change-limits.ts';
import { renderYaml } from './core/config-files.ts';
import { keptWhenOmitted } from './core/secret-sections.ts';
import { withStoredSecrets } from './core/secrets.ts';

/** Renders the user sections by name. A YAML section appears as its parsed value, without its source text. */
export function renderUserSections(sections: Sections): string {
  const user = Object.entries(sections).filter(([name]) => !isSystem(name));
  return user.length === 0 ? '{}\n' : renderYaml(Object.fromEntries(user));
}

/**
 * Returns the patch that replaces all user sections with `yaml`. Sections that `yaml` omits are removed, except those
 * that the operator manages and the record of a restore from backup.
 */
export function planReplacement(sections: Sections, yaml: string): ConfigPatch {
  const wanted = parseSections(sections, yaml);
  const patch: Record<string, ConfigPatch[string]> = {};
  const kept = keptWhenOmitted(sections);
  for (const name of Object.keys(sections)) {
    if (!isSystem(name) && !kept.has(name) && !Object.hasOwn(wanted, name)) patch[name] = null;
  }
  for (const [name, value] of Object.entries(wanted)) {
    if (isSystem(name)) {
      throw invalid(name, `section "${name}" belongs to the system and cannot be uploaded`);
    }
    patch[name] = value;
    if (typeof value === 'string' && typeof sections[name] !== 'string')
      patch[`${name}.yml`] = null;
  }
  return patch;
}

/** Returns the sections that result from `planReplacement`. A masked secret in `yaml` keeps its stored value. */
export function replacedSections(sections: Sections, yaml: string): Sections {
  const patch = withStoredSecrets(planReplacement(sections, yaml), sections);
  const patched = patchSections(sections, patch);
  if (patched.kind === 'patched') return patched.sections;
  throw invalid(patched.refusal.field ?? 'document', patched.refusal.message);
}

function parseSections(stored: Sections, yaml: string): ConfigPatch {
  requireYamlLimits(yaml, () => renderUserSections(stored));
  if (yaml.trim() === '') throw invalid('body', 'the body is empty; send one YAML map of sections');
  let content: unknown;
  try {
    content = loadYaml(yaml);
  } catch (error) {
    if (!(error instanceof YamlError)) throw error;
    throw invalid('body', `the body ${error.message}`);
  }
  if (typeof content !== 'object' || content === null || Array.isArray(content)) {
    throw invalid('body', 'the body must be one YAML map of sections');
  }
  for (const [name, value] of Object.entries(content)) {
    if (hasMoreLevels(value, SECTION_LEVELS_MAX)) {
      throw invalid(name, tooManyLevels(`section "${name}"`));
    }
  }
  requireChangeLimits(Object.entries(content), stored);
  const json = jsonSchema.safeParse(content);
  if (!json.success) throw invalid('body', 'the body contains a value that JSON cannot represent');
  return json.data as ConfigPatch;
}

function isSystem(name: string): boolean {
  return SYSTEM_SECTIONS.includes(name.replace(/\.yml$/, ''));
}

function invalid(field: string, message: string): ClusterError {
  return new ClusterError('CONFIG_INVALID', { field, message });
}
