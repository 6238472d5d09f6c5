/** Reads the logs that `tonearm up` keeps for its pods. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { textAt } from '../embedded/api/json.ts';

export function logFileOf(pod: unknown, logs: string, suffix = '.log'): string {
  return path.join(
    logs,
    textAt(pod, 'metadata', 'namespace'),
    textAt(pod, 'metadata', 'name') + suffix,
  );
}

/** Empty when the file cannot be read: a restart renames it at any moment. */
export function readLog(file: string): string {
  try {
    return readFileSync(file, 'utf8');
  } catch {
    return '';
  }
}

/** The JSON lines that have one of these messages. */
export function entriesIn(log: string, messages: readonly string[]): readonly unknown[] {
  return log
    .split('\n')
    .filter((line) => messages.some((message) => line.endsWith(`"msg":"${message}"}`)))
    .flatMap((line) => {
      try {
        return [JSON.parse(line) as unknown];
      } catch {
        // The application wrote to the same line.
        return [];
      }
    });
}

export function definitionWarnings(log: string): readonly string[] {
  return entriesIn(log, ['unknown key in a definition']).map((entry) => textAt(entry, 'warning'));
}
