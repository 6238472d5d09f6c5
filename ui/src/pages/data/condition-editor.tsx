import type { SpaceOverview } from '@tonearm/runtime/internal/contract';
import type { ReactNode } from 'react';
import { Icon } from '../../components/icon.tsx';
import { type Condition, OPERATORS, operatorOf, withOperator, withPart } from './conditions.ts';
import { declaredName } from './declared-name.ts';

interface Props {
  readonly space: SpaceOverview;
  readonly condition: Condition;
  readonly onChange: (condition: Condition) => void;
  readonly onRemove: () => void;
}

/** Edits one condition. An index of several fields has an input for each. */
export function ConditionEditor({ space, condition, onChange, onRemove }: Props): ReactNode {
  const [operator, operand, value] = condition;
  const known = [...space.fields, ...space.indexes].map(({ name }) => name);
  const parts = space.indexes.find(({ name }) => name === operand)?.parts ?? [operand];
  const values = [value].flat();
  const isComposite = parts.length > 1;
  return (
    <div className="condition">
      <select
        aria-label="Field or index"
        value={operand}
        onChange={({ target }) => onChange([operator, target.value, values[0] ?? null])}
      >
        {[...new Set([...known, operand])].map((name) => (
          <option key={name} value={name}>
            {declaredName(space, name)}
          </option>
        ))}
      </select>
      <select
        aria-label="Operator"
        value={operatorOf(condition)}
        onChange={({ target }) => onChange(withOperator(condition, target.value))}
      >
        {OPERATORS.map((name) => (
          <option key={name}>{name}</option>
        ))}
      </select>
      {value !== null &&
        parts.map((part, at) => (
          <input
            key={at}
            aria-label={isComposite ? `Value of ${declaredName(space, part)}` : 'Value'}
            placeholder={isComposite ? declaredName(space, part) : undefined}
            value={values[at] ?? ''}
            onChange={({ target }) => onChange(withPart(condition, at, target.value))}
          />
        ))}
      <button
        type="button"
        className="icon-button"
        aria-label="Remove the condition"
        onClick={onRemove}
      >
        <Icon name="close" />
      </button>
    </div>
  );
}
