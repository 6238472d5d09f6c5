/** Labelled form controls. */
import { type ComponentProps, type ReactNode, useId } from 'react';

interface Labelled {
  readonly label: string;
  readonly hint?: ReactNode;
}

export interface FormValues {
  readonly has: (name: string) => boolean;
  readonly text: (name: string) => string;
  /** Returns the named form field's value as a number, or null if the field is absent or empty. */
  readonly number: (name: string) => number | null;
  /**
   * Returns whether the user has changed the named field since it appeared. A form that edits something sends only
   * such fields, because the others would undo what somebody else has changed meanwhile.
   */
  readonly isChanged: (name: string) => boolean;
}

type Control = HTMLInputElement | HTMLSelectElement | HTMLTextAreaElement;

/** A control's own default cannot serve, because React updates it whenever the data is refreshed. */
const firstStates = new WeakMap<Element, string | boolean>();

function stateOf(control: Control): string | boolean {
  const isChoice = control.type === 'checkbox' || control.type === 'radio';
  return isChoice ? (control as HTMLInputElement).checked : control.value;
}

function remember(control: Control | null): void {
  if (control !== null && !firstStates.has(control)) firstStates.set(control, stateOf(control));
}

export function formValues(form: HTMLFormElement): FormValues {
  const data = new FormData(form);
  const text = (name: string): string => {
    const value = data.get(name);
    return typeof value === 'string' ? value : '';
  };
  const changed = ([...form.elements] as Control[])
    .filter((control) => firstStates.get(control) !== stateOf(control))
    .map(({ name }) => name);
  return {
    text,
    isChanged: (name) => changed.includes(name),
    has: (name) => data.has(name),
    number: (name) => (text(name) === '' ? null : Number(text(name))),
  };
}

function Frame(
  props: Labelled & { control: (ids: { id: string; 'aria-describedby': string }) => ReactNode },
): ReactNode {
  const id = useId();
  return (
    <div className="field">
      <label htmlFor={id}>{props.label}</label>
      {props.control({ id, 'aria-describedby': `${id}hint` })}
      <small id={`${id}hint`}>{props.hint}</small>
    </div>
  );
}

export function Field({ label, hint, ...rest }: Labelled & ComponentProps<'input'>): ReactNode {
  return (
    <Frame
      label={label}
      hint={hint}
      control={(ids) => (
        <input ref={remember} autoComplete="off" spellCheck={false} {...ids} {...rest} />
      )}
    />
  );
}

export function NumberField(props: Labelled & ComponentProps<'input'>): ReactNode {
  return <Field type="number" min={0} step="any" {...props} />;
}

export function TextArea({
  label,
  hint,
  ...rest
}: Labelled & ComponentProps<'textarea'>): ReactNode {
  return (
    <Frame
      label={label}
      hint={hint}
      control={(ids) => <textarea ref={remember} spellCheck={false} {...ids} {...rest} />}
    />
  );
}

export function Select({ label, hint, ...rest }: Labelled & ComponentProps<'select'>): ReactNode {
  return (
    <Frame
      label={label}
      hint={hint}
      control={(ids) => <select ref={remember} {...ids} {...rest} />}
    />
  );
}

/** A checkbox, or with `type="radio"` a radio button. */
export function Choice({ label, hint, ...rest }: Labelled & ComponentProps<'input'>): ReactNode {
  const id = useId();
  return (
    <label className="choice">
      <input
        ref={remember}
        type="checkbox"
        aria-labelledby={id}
        aria-describedby={`${id}hint`}
        {...rest}
      />
      <span>
        <span id={id}>{label}</span>
        <small id={`${id}hint`}>{hint}</small>
      </span>
    </label>
  );
}
