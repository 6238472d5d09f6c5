/** The response of `POST /admin/roles/reload`. */
import { z } from 'zod';

export const reloadResultSchema = z.object({
  /** The application's roles that now run on this instance. */
  roles: z.array(z.string()),
  /** Changes that only a restart applies. */
  warnings: z.array(z.string()),
});
export type ReloadResult = z.infer<typeof reloadResultSchema>;
