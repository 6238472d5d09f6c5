import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import path from 'node:path';

/**
 * Expands a leading `~` to the home directory. If the unexpanded path exists, it is returned unchanged, because version
 * 0.1.0 did not expand `~` and stored its data in a folder with that literal name.
 */
export function expandHome(file: string): string {
  if (!/^~($|[/\\])/.test(file) || existsSync(file)) return file;
  return path.join(homedir(), file.slice(1));
}
