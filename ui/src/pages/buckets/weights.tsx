/** The table of a vshard group's storage replica sets, where a new weight can be previewed before it is applied. */
import type {
  BalancedGroup,
  OperatorStatus,
  RebalancePreview,
} from '@tonearm/runtime/internal/contract';
import { type ReactNode, useState } from 'react';
import { graphql, request } from '../../api/client.ts';
import { type Overview, useOperator, useRights } from '../../api/queries.ts';
import { ask } from '../../components/ask.tsx';
import { Copyable } from '../../components/copyable.tsx';
import { Badge, Card, Table } from '../../components/layout.tsx';
import { Notice } from '../../components/states.tsx';
import { bytes, count } from '../../format.ts';
import { patchSet, siblingsOf } from '../../kubectl.ts';
import { perform } from '../../shell/toasts.tsx';
import { colourOf } from './bucket-cells.ts';
import { Moves } from './moves.tsx';

export function Weights({
  group,
  overview,
}: {
  group: BalancedGroup;
  overview: Overview;
}): ReactNode {
  const { canWrite } = useRights();
  const operator = useOperator(overview);
  const isManaged = overview.managed_by_operator;
  /** The weights that the user has typed, by replica set name. */
  const [typed, setTyped] = useState<ReadonlyMap<string, string>>(new Map());
  const changed = group.replicaSets.flatMap(({ uuid, name, weight: present }) => {
    const weight = Number(typed.get(name) || present);
    return weight === present ? [] : [{ uuid, name, weight }];
  });

  async function showPreview(): Promise<void> {
    const weights = Object.fromEntries(changed.map(({ uuid, weight }) => [uuid, weight]));
    const preview = await request<RebalancePreview>('POST', 'rebalancer/plan', {
      group: group.group,
      weights,
    });
    ask({
      title: 'Preview of the new weights',
      action: canWrite && !isManaged ? 'Apply weights' : undefined,
      done: 'The weights were applied',
      onSubmit: async () => {
        await graphql('EditTopology', {
          replicasets: changed.map(({ uuid, weight }) => ({ uuid, weight })),
        });
        setTyped(new Map());
      },
      children: (
        <>
          <Preview preview={preview} />
          {isManaged && <Commands operator={operator} changed={changed} />}
        </>
      ),
    });
  }

  const button = (
    <button type="submit" className="button" disabled={changed.length === 0}>
      Preview weights…
    </button>
  );
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        perform(showPreview);
      }}
    >
      <Card
        title="Storages"
        subtitle={`Balanced by ${measureOf(group)}. Type other weights to see what would move. Disk counts only disk spaces, and Load is the run time of calls.`}
        actions={button}
      >
        <Table
          label="Storages"
          columns={[
            'Replica set',
            '>Weight',
            '>Buckets',
            '>Target',
            '>Pinned',
            '>Memory',
            '>Disk',
            '>Load',
          ]}
        >
          {group.replicaSets.map((set, at) => (
            <tr key={set.uuid}>
              <th scope="row">
                <span className="swatch" style={{ background: colourOf(at) }} />
                {set.name} {set.isLocked && <Badge>locked</Badge>}
              </th>
              <td className="number">
                <input
                  type="number"
                  className="weight"
                  min={0}
                  step="any"
                  aria-label={`Weight of ${set.name}`}
                  value={typed.get(set.name) ?? set.weight}
                  onChange={({ target }) =>
                    setTyped(
                      new Map([
                        ...typed,
                        ...siblingsOf(operator, set.name).map(
                          (name) => [name, target.value] as const,
                        ),
                      ]),
                    )
                  }
                />
              </td>
              <td className="number">
                {set.buckets === null ? <Badge tone="bad">no response</Badge> : count(set.buckets)}
              </td>
              <td className="number">{count(set.share)}</td>
              <td className="number">{count(set.pinned)}</td>
              <td className="number">{set.memoryBytes !== null && bytes(set.memoryBytes)}</td>
              <td className="number">{set.diskBytes !== null && bytes(set.diskBytes)}</td>
              <td className="number">
                {set.runMsPerSecond !== null && `${count(Math.round(set.runMsPerSecond))} ms/s`}
              </td>
            </tr>
          ))}
        </Table>
      </Card>
    </form>
  );
}

function measureOf({ balance, view }: BalancedGroup): string {
  const isSmall = balance === 'size' && view !== null && view.byCosts === undefined;
  return isSmall ? 'buckets, until the replica sets hold a few MiB each' : balance;
}

function Preview({
  preview: { moves, replicaSets, reason },
}: {
  preview: RebalancePreview;
}): ReactNode {
  return (
    <>
      {moves.length === 0 ? (
        <Notice tone="info">Nothing would move: {reason}.</Notice>
      ) : (
        <Moves moves={moves} sets={replicaSets} />
      )}
      <Table
        label="Buckets before and after"
        columns={['Replica set', '>Weight', '>Now', '>Afterwards']}
      >
        {replicaSets.map(({ uuid, name, weight, buckets, then }) => (
          <tr key={uuid}>
            <th scope="row">{name}</th>
            <td className="number">{weight}</td>
            <td className="number">{count(buckets)}</td>
            <td className="number">{count(then)}</td>
          </tr>
        ))}
      </Table>
    </>
  );
}

function Commands(props: {
  operator: OperatorStatus | undefined;
  changed: readonly { name: string; weight: number }[];
}): ReactNode {
  const commands = new Set(
    props.changed.map(({ name, weight }) => patchSet(props.operator, name, 'weight', weight)),
  );
  return (
    <Notice tone="info" title="The operator owns the weights">
      Apply them with kubectl. Replica sets from one template share their weight.
      {[...commands].map((command) => (
        <Copyable key={command} text={command} />
      ))}
    </Notice>
  );
}
