/** Runs the roles' `onPatch` hooks (Cartridge's `on_patch`). Each hook sees the sections that earlier hooks added. */
import { patchSections, patchTo, plainName } from '../config/core/apply-patch.ts';
import { sameJson } from '../config/core/canonical-json.ts';
import { scrubSecrets } from '../config/core/secret-sections.ts';
import { type Sections, SYSTEM_SECTIONS } from '../contract/cluster-config.ts';
import { type ConfigPatch, configPatchSchema } from '../contract/two-phase.ts';
import { within } from '../foundation/async/within.ts';
import { ClusterError } from '../foundation/errors.ts';
import type { RoleDefinition } from './api/define-role.ts';
import type { RoleContext } from './api/role-context.ts';
import { frozen, type Patience } from './validate-role.ts';

interface Hooked {
  readonly role: RoleDefinition;
  readonly context: RoleContext;
}

export async function runPatchHooks(
  hooked: readonly Hooked[],
  { patch, previous }: { readonly patch: ConfigPatch; readonly previous: Sections },
  patience: Patience,
): Promise<ConfigPatch> {
  if (hooked.length === 0) return patch;
  const patched = patchSections(previous, patch);
  // The hooks are skipped for a patch that is invalid or changes nothing. An invalid one is rejected later, when the
  // change is validated.
  if (patched.kind === 'refused' || sameJson(patched.sections, previous)) return patch;
  let next = patched.sections;
  for (const one of hooked) {
    try {
      next = await runHook(one, { next, previous }, patience);
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      const message = `onPatch of role "${one.role.name}" rejected the change: ${reason}`;
      throw new ClusterError('CONFIG_INVALID', { message: scrubSecrets(message, next, previous) });
    }
  }
  return patchTo(previous, next);
}

async function runHook(
  { role, context }: Hooked,
  change: { readonly next: Sections; readonly previous: Sections },
  { clock, deadlineMs }: Patience,
): Promise<Sections> {
  frozen(change);
  const answer = Promise.resolve(role.onPatch?.(context, change));
  if (!(await within(clock, deadlineMs - clock.monotonicMs(), answer))) {
    throw new Error('it did not return in time');
  }
  const added = configPatchSchema.safeParse((await answer) ?? {});
  if (!added.success) throw new Error('it must return a map of sections, or nothing');
  const system = Object.keys(added.data).find((name) => SYSTEM_SECTIONS.includes(plainName(name)));
  if (system !== undefined) throw new Error(`it may not change the system section "${system}"`);
  const patched = patchSections(change.next, added.data);
  if (patched.kind === 'refused') throw new Error(patched.refusal.message);
  return patched.sections;
}
