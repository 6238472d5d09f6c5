import { existsSync } from 'node:fs';
import path from 'node:path';

export function isOnPath(command: string): boolean {
  return (process.env['PATH'] ?? '')
    .split(path.delimiter)
    .some((folder) => existsSync(path.join(folder, command)));
}
