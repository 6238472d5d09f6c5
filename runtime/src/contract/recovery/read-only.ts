/**
 * Read-only mode, and seals. A *seal* is a named record in the WAL archive which says that a read-only cluster has
 * archived its last write. A standby that is promoted with the seal has every acknowledged write.
 */
import { z } from 'zod';
import {
  READ_ONLY_SECTION,
  type Sections,
  SITE_SECTION,
  STANDBY_SECTION,
} from '../cluster-config.ts';

export const sealNameSchema = z
  .string()
  .max(63)
  .regex(/^[a-z0-9][a-z0-9-]*$/, 'must be lower-case letters, digits and dashes');

export const readOnlySectionSchema = z.object({
  seal: z
    .object({
      name: sealNameSchema,
      /** The config version that added the seal. It tells a seal from an earlier, broken one of the same name. */
      version: z.int(),
      /** Asks the cluster to record in the archive that no standby may use the seal any more. */
      is_breaking: z.boolean().optional(),
    })
    .optional(),
});
export type Seal = NonNullable<z.infer<typeof readOnlySectionSchema>['seal']>;

/** A standby is read-only too, and so is a cluster from which a standby has taken over. */
export function isReadOnly(sections: Sections | undefined): boolean {
  if (sections === undefined) return false;
  const site = sections[SITE_SECTION] as { readonly successor?: unknown } | undefined;
  return (
    (sections[READ_ONLY_SECTION] ?? sections[STANDBY_SECTION] ?? site?.successor) !== undefined
  );
}

/** Returns the seal that the config tells the leaders to write, if any. */
export function sealOf(sections: Sections | undefined): Seal | undefined {
  if (!isReadOnly(sections)) return undefined;
  return readOnlySectionSchema.safeParse(sections?.[READ_ONLY_SECTION]).data?.seal;
}
