/**
 * LMDB reads through a memory map, so a bad sector or a malformed page can kill the instance with a signal, and would do
 * so after every restart. Only the launcher learns that signal. It marks the database, which the next start then rebuilds.
 */
import type { ChildProcess } from 'node:child_process';
import { writeFileSync } from 'node:fs';

/** LMDB aborts at a zeroed page, but so does V8 when its heap is full. That database is discarded as after a power cut. */
const MARKS: Readonly<Record<string, string>> = {
  SIGBUS: 'damaged',
  SIGSEGV: 'damaged',
  SIGABRT: 'aborted',
};

/** An instance names the marker file of its database in a message, before it maps that database. */
export function markDatabaseAfterFault(
  child: ChildProcess,
  onFailure: (error: unknown) => void,
): () => void {
  let marker: unknown;
  child.on('message', (message: { readonly rowDatabaseMarker?: unknown } | null) => {
    marker = message?.rowDatabaseMarker ?? marker;
  });
  return () => {
    const mark = MARKS[child.signalCode ?? ''];
    if (typeof marker !== 'string' || mark === undefined) return;
    try {
      writeFileSync(marker, mark);
    } catch (error) {
      onFailure(error);
    }
  };
}
