/** The response of `POST /admin/roles/reload`. */
import { z } from 'zod';

export const reloadResultSchema = z.object({
  /** The application's roles that now run on this instance. */
  roles: z.array(z.string()),
  /** Warnings about changes that take effect only after a restart. */
  warnings: z.array(z.string()),
});
export type ReloadResult = z.infer<typeof reloadResultSchema>;

/** The body of the steps of a cluster-wide reload: `POST /admin/roles/reload/prepare`, `/commit` and `/abort`. */
export const reloadStepSchema = z.object({
  /** An ID that the caller chooses, and sends with every step of one reload. */
  id: z.string().min(1).max(100),
});

export const preparedReloadSchema = z.object({
  /** The migrations that were added, edited or removed since the process started. Only a restart applies them. */
  changedMigrations: z.array(z.string()),
});
export type PreparedReload = z.infer<typeof preparedReloadSchema>;
