/** Shows and edits the grants of users, API tokens and database users. */
import type { GrantLists } from '@tonearm/runtime/internal/contract';
import { type ReactNode, useState } from 'react';
import { Choice, Field, type FormValues } from '../../components/fields.tsx';

export const GRANTS = [
  ['read', 'Read', 'Spaces, separated by commas, or *.'],
  ['write', 'Write', 'Spaces, separated by commas, or *.'],
  ['execute', 'Execute', 'Functions such as role.function or role.*, or *.'],
] as const;

export function grantsOf({ text }: FormValues): GrantLists {
  return Object.fromEntries(
    GRANTS.map(([name]) => [
      name,
      text(name)
        .split(',')
        .map((one) => one.trim())
        .filter(Boolean),
    ]),
  ) as GrantLists;
}

export function GrantFields({ initial }: { initial: GrantLists | undefined }): ReactNode {
  return GRANTS.map(([name, label, hint]) => (
    <Field key={name} {...{ name, label, hint }} defaultValue={initial?.[name].join(', ')} />
  ));
}

/** For a user or token, which has its whole role unless the box `hasGrants` is ticked. */
export function OptionalGrants({ initial }: { initial?: GrantLists | undefined }): ReactNode {
  const [hasGrants, setHasGrants] = useState(initial !== undefined);
  return (
    <>
      <Choice
        name="hasGrants"
        label="Narrow with grants"
        hint="Not for admins. With empty lists, the login can watch the cluster and sees no row."
        checked={hasGrants}
        onChange={({ target }) => setHasGrants(target.checked)}
      />
      {hasGrants && <GrantFields initial={initial} />}
    </>
  );
}

export function describeGrants(grants: GrantLists | undefined): string {
  if (grants === undefined) return 'Whole role';
  const given = GRANTS.filter(([name]) => grants[name].length > 0);
  return (
    given.map(([name, label]) => `${label}: ${grants[name].join(', ')}`).join('; ') || 'No rows'
  );
}
