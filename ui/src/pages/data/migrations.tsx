import type { MigrationsOverview, MigrationView } from '@tonearm/runtime/internal/contract';
import type { ReactNode } from 'react';
import { POLL_MS, useGet } from '../../api/queries.ts';
import { Badge, Card, Table } from '../../components/layout.tsx';
import { Empty, Loaded, Notice } from '../../components/states.tsx';
import { count, dateTime, sum } from '../../format.ts';
import { judgeMigration } from './migration-state.ts';

type Run = MigrationView & { readonly set: string };

export function Migrations(): ReactNode {
  const query = useGet<MigrationsOverview>('migrations', 2 * POLL_MS);
  return (
    <Loaded query={query}>
      {({ replicaSets }) => {
        const runs = replicaSets.flatMap(({ name: set, migrations }) =>
          migrations.map((one) => ({ ...one, set })),
        );
        const silent = replicaSets.filter(({ error }) => error !== null).map(({ name }) => name);
        return (
          <>
            {silent.length > 0 && (
              <Notice tone="warn">No leader responds in {silent.join(', ')}.</Notice>
            )}
            {runs.length === 0 && silent.length === 0 && (
              <Empty icon="data" title="The application has no migrations">
                Declare them with defineMigration, and pass them to runCluster.
              </Empty>
            )}
            {runs.length > 0 && (
              <Card title="Migrations">
                <Table
                  label="Migrations"
                  columns={[
                    'Name',
                    'State',
                    '>Replica sets done',
                    '>Rows',
                    'Last finished',
                    'Errors',
                  ]}
                >
                  {[...new Set(runs.map(({ name }) => name))].map((name) => (
                    <Migration
                      key={name}
                      name={name}
                      runs={runs.filter((run) => run.name === name)}
                      silentSets={silent.length}
                    />
                  ))}
                </Table>
              </Card>
            )}
          </>
        );
      }}
    </Loaded>
  );
}

function Migration(props: { name: string; runs: readonly Run[]; silentSets: number }): ReactNode {
  const { name, runs, silentSets } = props;
  const [tone, state] = judgeMigration(
    runs.map((run) => run.state),
    silentSets > 0,
  );
  return (
    <tr>
      <th scope="row">{name}</th>
      <td>
        <Badge tone={tone}>{state}</Badge>
      </td>
      <td className="number">
        {runs.filter((run) => run.state === 'done').length} of {runs.length + silentSets}
      </td>
      <td className="number">{count(sum(runs.map(({ rows }) => rows)))}</td>
      <td>
        {dateTime(
          runs
            .flatMap(({ ended }) => ended ?? [])
            .toSorted()
            .at(-1) ?? null,
        )}
      </td>
      <td className="wraps">
        {runs.map(({ set, error }) => error !== null && <p key={set}>{`${set}: ${error}`}</p>)}
      </td>
    </tr>
  );
}
