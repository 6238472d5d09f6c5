/** Shows the commands that add a storage replica set to a cluster that the operator manages. */
import type { ReactNode } from 'react';
import { type Overview, useOperator } from '../../api/queries.ts';
import { inform } from '../../components/ask.tsx';
import { Copyable } from '../../components/copyable.tsx';
import { addSet, editCluster } from '../../kubectl.ts';

export function AddStorage({ overview }: { overview: Overview }): ReactNode {
  const show = (): void => inform('Add a storage', <Commands overview={overview} />);
  return (
    overview.managed_by_operator && (
      <button type="button" className="button" onClick={show}>
        Add storage…
      </button>
    )
  );
}

function Commands({ overview }: { overview: Overview }): ReactNode {
  const operator = useOperator(overview);
  const storages = overview.sets.filter(({ weight }) => weight !== null);
  const byTemplate = Map.groupBy(storages, ({ alias }) => operator?.templates[alias]?.name);
  const commands = [...byTemplate].flatMap(([template, sets]) => {
    const command = addSet(operator, sets[0]?.alias ?? '');
    if (command === undefined) return [];
    return (
      <div key={template} className="field">
        <p>
          Add a replica set from the template <strong>{template}</strong>.{' '}
          {sets.some(({ weight }) => weight !== 0)
            ? 'It then receives its share of the buckets.'
            : 'It receives no buckets while the weight is 0.'}
        </p>
        <Copyable text={command} />
      </div>
    );
  });
  if (commands.length === 0)
    return (
      <>
        <p>
          Add an entry with a storage role to <code>spec.replicaSets</code>, or raise the{' '}
          <code>count</code> of one:
        </p>
        <Copyable text={editCluster(operator)} />
      </>
    );
  return (
    <>
      {commands}
      <p className="muted">
        Raise <code>count</code> in your manifest too. Otherwise, applying it removes the new
        replica set again.
      </p>
    </>
  );
}
