import { readFileSync } from 'node:fs';

/**
 * Returns the text of a file, or '' if there is none. Checking for the file first would not do, because another process
 * may delete it in between, as one that exits does with its PID file.
 */
export function readIfPresent(file: string): string {
  try {
    return readFileSync(file, 'utf8');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return '';
    throw error;
  }
}
