/** The setting that turns automatic repairs off. */
import { z } from 'zod';
import type { Sections } from '../cluster-config.ts';

/** Versions up to 0.4.0 take this for one of the application's sections, and ignore it. */
export const REPAIR_SECTION = 'tonearm.repair';

export const repairSectionSchema = z.object({ enabled: z.boolean() });

export function isRepairEnabled(sections: Sections | undefined): boolean {
  return repairSectionSchema.safeParse(sections?.[REPAIR_SECTION]).data?.enabled ?? true;
}
