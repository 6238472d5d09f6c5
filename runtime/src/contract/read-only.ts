/**
 * Read-only mode, and seals. A *seal* is a named record in the WAL archive which says that a read-only cluster has
 * archived its last write. A cluster at another site that is restored from the seal has every acknowledged write.
 */
import { z } from 'zod';
import { READ_ONLY_SECTION, type Sections } from './cluster-config.ts';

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
    })
    .optional(),
});
export type Seal = NonNullable<z.infer<typeof readOnlySectionSchema>['seal']>;

export function isReadOnly(sections: Sections | undefined): boolean {
  return sections?.[READ_ONLY_SECTION] !== undefined;
}

/** Returns the seal that the config tells the leaders to write, if any. */
export function sealOf(sections: Sections | undefined): Seal | undefined {
  if (!isReadOnly(sections)) return undefined;
  return readOnlySectionSchema.safeParse(sections?.[READ_ONLY_SECTION]).data?.seal;
}
