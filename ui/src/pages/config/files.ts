/** Merges the cluster's config files with the user's unapplied edits (drafts) into one list. */
import type { ConfigFile } from '@tonearm/runtime/internal/contract';
import type { Draft } from './drafts.ts';

export interface Entry {
  readonly path: string;
  /** The file's text with the user's edits, or null if the user has deleted the file. */
  readonly content: string | null;
  /** The file's current content in the cluster, or null if the cluster has no such file. */
  readonly present: string | null;
  readonly managedBy: string | null;
  readonly isMasked: boolean;
  /**
   * How the user has changed the file, or undefined if not at all. `conflict` means that somebody else has changed the
   * file in the cluster since the user began to edit it.
   */
  readonly change: 'new' | 'edited' | 'deleted' | 'conflict' | undefined;
}

function changeOf({ content, original }: Draft, present: string | null): Entry['change'] {
  if (content === present) return undefined;
  if (original !== present) return 'conflict';
  if (content === null) return 'deleted';
  return present === null ? 'new' : 'edited';
}

/**
 * Returns the path under which a new file is stored. The cluster parses only `.yml` files, and would keep a `.yaml` file
 * as unchecked text, so that extension is replaced unless the cluster already has such a file.
 */
export function storedPath(path: string, entries: readonly Entry[]): string {
  const isPresent = entries.some((entry) => entry.path === path && entry.present !== null);
  return isPresent ? path : path.replace(/\.yaml$/, '.yml');
}

export function entriesOf(
  files: readonly ConfigFile[],
  drafts: readonly Draft[],
): readonly Entry[] {
  const entries = new Map<string, Entry>(
    files.map((file) => [file.path, { ...file, present: file.content, change: undefined }]),
  );
  for (const draft of drafts) {
    const { path, content } = draft;
    const file = entries.get(path) ?? { path, present: null, managedBy: null, isMasked: false };
    if (content !== null || file.present !== null)
      entries.set(path, { ...file, content, change: changeOf(draft, file.present) });
  }
  return [...entries.values()].toSorted((a, b) => a.path.localeCompare(b.path, 'en'));
}
