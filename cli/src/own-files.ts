/** Locates the CLI's own files, in a checkout and in an installed package. */
import { existsSync } from 'node:fs';
import path from 'node:path';

export const CLI = path.resolve(import.meta.dirname, '..');
/** The root of Tonearm's repository, or undefined if the CLI runs from an installed package. */
export const CHECKOUT = existsSync(path.join(CLI, '../operator/Dockerfile'))
  ? path.dirname(CLI)
  : undefined;
/** `scripts/copy-shipped-files.mjs` fills this folder when the CLI is packed. */
export const SHIPPED = path.join(CLI, 'dist/shipped');
