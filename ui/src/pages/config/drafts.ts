/**
 * Config edits that are not applied yet. They survive navigation and a reload, and are lost when the browser tab
 * closes or the login ends.
 */
import { storedValue } from '../../shell/store.ts';

export interface Draft {
  readonly path: string;
  /** The edited text, or null if the file is to be removed. */
  readonly content: string | null;
  /** The file's content in the cluster when the user began to edit it, or null if the file is new. */
  readonly original: string | null;
}

export const drafts = storedValue<readonly Draft[]>(
  'sessionStorage',
  `drafts ${location.pathname}`,
  [],
);

export function discardDraft(path: string): void {
  drafts.set(drafts.get().filter((draft) => draft.path !== path));
}

/** Saves an edit as a draft, or drops the draft if it equals `present`, the file's current content in the cluster. */
export function saveDraft(path: string, content: string | null, present: string | null): void {
  const { original } = drafts.get().find((draft) => draft.path === path) ?? { original: present };
  const others = drafts.get().filter((draft) => draft.path !== path);
  drafts.set(content === present ? others : [...others, { path, content, original }]);
}
