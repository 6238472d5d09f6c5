/** The responses that give the Web UI its settings (`GET /admin/ui/settings`) and a single-use login code. */
import { z } from 'zod';

export const builtInPages = [
  'cluster',
  'buckets',
  'config',
  'data',
  'functions',
  'jobs',
  'activity',
  'backups',
  'users',
] as const;
export type BuiltInPage = (typeof builtInPages)[number];

export const webUiSettingsSchema = z.object({
  /** The cluster's name, or else the application's; may be empty. */
  name: z.string(),
  instance: z.string(),
  hiddenPages: z.array(z.string()),
  /** The pages that the application adds. */
  pages: z.array(z.object({ name: z.string(), title: z.string() })),
});
export type WebUiSettings = z.infer<typeof webUiSettingsSchema>;

/** A login code is valid for one login, on the instance that issued it. */
export const loginCodeSchema = z.object({ code: z.string(), expiresAt: z.string() });
export type LoginCode = z.infer<typeof loginCodeSchema>;
