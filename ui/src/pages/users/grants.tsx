/** Shows and edits the grants of users, API tokens and database users. */
import type {
  GrantLists,
  OperationOutput,
  SpacesOverview,
} from '@tonearm/runtime/internal/contract';
import { type ReactNode, useState } from 'react';
import { useGet } from '../../api/queries.ts';
import { Choice, type FormValues } from '../../components/fields.tsx';
import { Status } from '../../components/layout.tsx';
import { SuggestingField } from '../../components/suggesting-field.tsx';
import { completionsOf, splitGrants, unknownGrants } from './grant-names.ts';

export const GRANTS = [
  ['read', 'Read', 'Spaces, separated by commas, or *.'],
  ['write', 'Write', 'Spaces, separated by commas, or *.'],
  ['execute', 'Execute', 'Functions such as role.function or role.*, separated by commas, or *.'],
] as const;

export function grantsOf({ text }: FormValues): GrantLists {
  return Object.fromEntries(GRANTS.map(([name]) => [name, splitGrants(text(name))])) as GrantLists;
}

export function GrantFields({ initial }: { initial: GrantLists | undefined }): ReactNode {
  const spaces = useGet<SpacesOverview>('spaces').data;
  const execute = useGet<OperationOutput<'listExecuteGrants'>>('_tonearm/execute-grants').data;
  const known = {
    space: {
      names: spaces?.spaces.map(({ name }) => name) ?? [],
      isComplete: spaces?.missing.length === 0,
    },
    function: { names: execute?.names ?? [], isComplete: execute !== undefined },
  };
  return GRANTS.map(([name, label, hint]) => {
    const kind = name === 'execute' ? 'function' : 'space';
    const text = initial?.[name].join(', ') ?? '';
    return <GrantField key={name} {...{ name, label, hint, kind, text }} {...known[kind]} />;
  });
}

interface GrantFieldProps {
  readonly name: string;
  readonly label: string;
  readonly hint: string;
  readonly kind: 'space' | 'function';
  /** The initial text. */
  readonly text: string;
  readonly names: readonly string[];
  /** Whether `names` has all that exist. */
  readonly isComplete: boolean;
}

/** An unknown name gets a warning and can be saved, because a space or function may come later. */
function GrantField({ name, label, hint, kind, names, ...props }: GrantFieldProps): ReactNode {
  const [text, setText] = useState(props.text);
  const unknown = props.isComplete ? unknownGrants(text, kind, names) : [];
  const warning = (
    <Status tone="warn">
      No {kind} matches {unknown.map((one) => `"${one}"`).join(' or ')}, so that allows nothing now.
    </Status>
  );
  return (
    <SuggestingField
      {...{ name, label }}
      hint={unknown.length > 0 ? warning : hint}
      value={text}
      onChange={({ target }) => setText(target.value)}
      suggestions={completionsOf(text, names)}
    />
  );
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
