import type { GrantLists } from '@tonearm/runtime/internal/contract';

/**
 * Applies what a form has added to and removed from `shown` to the `present` grants, which somebody else may have
 * changed since the form was opened.
 */
export function editGrants(
  shown: GrantLists | undefined,
  edited: GrantLists,
  present: GrantLists | undefined,
): GrantLists {
  if (present === undefined) return edited;
  const edit = (kind: keyof GrantLists): string[] => {
    const before = shown?.[kind] ?? [];
    const kept = present[kind].filter((one) => !before.includes(one) || edited[kind].includes(one));
    return [...new Set([...kept, ...edited[kind].filter((one) => !before.includes(one))])];
  };
  return { read: edit('read'), write: edit('write'), execute: edit('execute') };
}
