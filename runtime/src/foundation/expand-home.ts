import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import path from 'node:path';

/**
 * Expands a leading `~` to the home directory. A path that exists under a folder named `~` is kept,
 * because version 0.1.0 stored data there.
 */
export function expandHome(file: string): string {
  if (!/^~($|[/\\])/.test(file) || existsSync(file)) return file;
  return path.join(homedir(), file.slice(1));
}
