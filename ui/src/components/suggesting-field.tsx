import { type ComponentProps, type ReactNode, useId } from 'react';
import { Field } from './fields.tsx';

/** A text field that offers values, and accepts others too. */
export function SuggestingField({
  suggestions,
  ...rest
}: ComponentProps<typeof Field> & { suggestions: readonly string[] }): ReactNode {
  const id = useId();
  return (
    <>
      <Field list={id} {...rest} />
      <datalist id={id}>
        {[...new Set(suggestions)].map((value) => (
          <option key={value} value={value} />
        ))}
      </datalist>
    </>
  );
}
