/** Edits that are not applied yet. They outlive a change of page and a reload, but not the tab. */
import { storedValue } from '../../shell/store.ts';

export interface Draft {
  readonly path: string;
  /** Null removes the file. */
  readonly content: string | null;
  /** What the cluster had when the edit began; null for a new file. */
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

/** @param present what the cluster has now */
export function saveDraft(path: string, content: string | null, present: string | null): void {
  const { original } = drafts.get().find((draft) => draft.path === path) ?? { original: present };
  const others = drafts.get().filter((draft) => draft.path !== path);
  drafts.set(content === present ? others : [...others, { path, content, original }]);
}
