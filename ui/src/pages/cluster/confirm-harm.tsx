/** Warns about a harmful action, and makes the user type a name before it can be taken. */
import { type ReactNode, useState } from 'react';
import { Field, type FormValues } from '../../components/fields.tsx';
import { Notice } from '../../components/states.tsx';

const LABEL = 'Type its name to confirm';

export function Harm({ harm }: { harm: readonly string[] }): ReactNode {
  return (
    harm.length > 0 && (
      <Notice tone="bad" title="This can cause an outage">
        {harm.map((line) => (
          <p key={line}>{line}</p>
        ))}
      </Notice>
    )
  );
}

/** The field that `requireName` checks. */
export function NameField({ name }: { name: string }): ReactNode {
  return <Field label={LABEL} name="confirmation" hint={name} required />;
}

/** Passes if the form has no `NameField`. */
export function requireName({ has, text }: FormValues, name: string): void {
  if (has('confirmation') && text('confirmation').trim() !== name)
    throw new Error(`Type "${name}" to confirm.`);
}

/** The warning with a `NameField`, or nothing if there is no harm. */
export function ConfirmHarm({ harm, name }: { harm: readonly string[]; name: string }): ReactNode {
  return (
    harm.length > 0 && (
      <>
        <Harm harm={harm} />
        <NameField name={name} />
      </>
    )
  );
}

/** Shows a command that would do harm only after the user has typed the name. */
export function Guarded(props: {
  harm: readonly string[];
  name: string;
  children: ReactNode;
}): ReactNode {
  const { harm, name, children } = props;
  const [typed, setTyped] = useState('');
  if (harm.length === 0) return children;
  return (
    <>
      <Harm harm={harm} />
      <Field
        label="Type its name to see the command"
        hint={name}
        value={typed}
        onChange={({ target }) => setTyped(target.value)}
      />
      {typed.trim() === name && children}
    </>
  );
}
