/** Browses the rows of a space. The query is stored in the URL, so that it can be shared. */
import { keepPreviousData, useQuery } from '@tanstack/react-query';
import type { RowsPage, SpaceOverview } from '@tonearm/runtime/internal/contract';
import { type ReactNode, useState } from 'react';
import { request } from '../../api/client.ts';
import { queries } from '../../api/queries.ts';
import { inform } from '../../components/ask.tsx';
import { Choice } from '../../components/fields.tsx';
import { Icon } from '../../components/icon.tsx';
import { Card, Facts, Table } from '../../components/layout.tsx';
import { Empty, Loaded, Notice } from '../../components/states.tsx';
import { plural } from '../../format.ts';
import { setParams, useRoute } from '../../shell/route.ts';
import { ConditionEditor } from './condition-editor.tsx';
import { type Condition, parseConditions } from './conditions.ts';
import { declaredName } from './declared-name.ts';

interface Query {
  readonly conditions: readonly Condition[];
  readonly replicaSet: string | undefined;
  readonly fullscan: boolean;
}

export function Rows({ space }: { space: SpaceOverview }): ReactNode {
  const { params } = useRoute();
  const chosen = space.replicaSets.find(({ uuid }) => uuid === params.get('set'));
  const query: Query = {
    conditions: parseConditions(params.get('where')),
    replicaSet: chosen?.uuid,
    fullscan: params.has('fullscan'),
  };
  const key = JSON.stringify(query);
  return (
    <Card title="Rows">
      <QueryForm key={`form ${key}`} space={space} query={query} />
      <Results key={key} space={space} query={query} />
    </Card>
  );
}

function QueryForm({ space, query }: { space: SpaceOverview; query: Query }): ReactNode {
  const [draft, setDraft] = useState(query);
  const { conditions } = draft;
  const change = (next: readonly Condition[]): void => setDraft({ ...draft, conditions: next });
  return (
    <form
      className="card-body"
      onSubmit={(event) => {
        event.preventDefault();
        setParams({
          where: conditions.length > 0 ? JSON.stringify(conditions) : null,
          set: draft.replicaSet,
          fullscan: draft.fullscan ? 'yes' : null,
        });
        void queries.invalidateQueries({ queryKey: ['rows'] });
      }}
    >
      {conditions.map((condition, at) => (
        <ConditionEditor
          key={at}
          space={space}
          condition={condition}
          onChange={(changed) => change(conditions.with(at, changed))}
          onRemove={() => change(conditions.toSpliced(at, 1))}
        />
      ))}
      <div className="actions">
        <button
          type="button"
          className="button"
          onClick={() => change([...conditions, ['==', space.indexes[0]?.parts[0] ?? '', '']])}
        >
          <Icon name="plus" />
          Add condition
        </button>
        <select
          aria-label="Replica set"
          value={draft.replicaSet ?? ''}
          onChange={({ target }) => setDraft({ ...draft, replicaSet: target.value || undefined })}
        >
          <option value="">
            {space.referenceGroup === undefined ? 'All replica sets' : 'Newest copy'}
          </option>
          {space.replicaSets.map(({ uuid, name }) => (
            <option key={uuid} value={uuid}>
              {name}
            </option>
          ))}
        </select>
        <button type="submit" className="button primary">
          Run
        </button>
        {space.isRouted && conditions.length > 0 && draft.replicaSet === undefined && (
          <Choice
            label="Allow a full scan"
            checked={draft.fullscan}
            onChange={({ target }) => setDraft({ ...draft, fullscan: target.checked })}
          />
        )}
      </div>
    </form>
  );
}

function Results({ space, query }: { space: SpaceOverview; query: Query }): ReactNode {
  /** The pagination cursors of the pages visited so far, from the second page to the current one. */
  const [cursors, setCursors] = useState<readonly string[]>([]);
  const body = {
    ...query,
    space: space.name,
    group: space.group ?? space.referenceGroup,
    allowPartial: true,
    after: cursors.at(-1),
  };
  const page = useQuery({
    queryKey: ['rows', body],
    queryFn: () => request<RowsPage>('POST', 'spaces/rows', body),
    placeholderData: keepPreviousData,
    refetchOnWindowFocus: false,
    gcTime: 0,
  });
  return (
    <Loaded query={page}>
      {({ fields, rows, rowSets, next, plan, missing = [], warning }) => (
        <>
          <Incomplete missing={missing} warning={warning} />
          <Plan plan={plan} />
          {rows.length === 0 ? (
            <Empty
              icon="search"
              title={
                next === null
                  ? nothingFound(cursors.length > 0, missing.length > 0 || warning !== undefined)
                  : 'No match so far; the next page continues the scan'
              }
            />
          ) : (
            <RowTable
              fields={fields.map((name) => declaredName(space, name))}
              rows={rows}
              rowSets={space.replicaSets.length > 1 ? rowSets : undefined}
            />
          )}
          <div className="pager">
            <span className="muted">
              Page {cursors.length + 1} · {plural(rows.length, 'row')}
            </span>
            <button
              type="button"
              className="button small"
              disabled={cursors.length === 0}
              onClick={() => setCursors(cursors.slice(0, -1))}
            >
              Previous
            </button>
            <button
              type="button"
              className="button small"
              disabled={next === null}
              onClick={() => page.isPlaceholderData || setCursors([...cursors, next ?? ''])}
            >
              Next
            </button>
          </div>
        </>
      )}
    </Loaded>
  );
}

function nothingFound(isLaterPage: boolean, isPartial: boolean): string {
  const none = isLaterPage ? 'No more rows match' : 'No rows match';
  return isPartial ? `${none} in the part that could be read` : none;
}

function Incomplete({ missing = [], warning }: Pick<RowsPage, 'missing' | 'warning'>): ReactNode {
  if (missing.length === 0 && warning === undefined) return null;
  return (
    <div className="card-body">
      <Notice tone="warn" title="These rows are incomplete">
        {missing.map(({ name, error }) => (
          <p key={name}>
            The rows of {name} are left out: {error}
          </p>
        ))}
        {warning}
      </Notice>
    </div>
  );
}

function RowTable({
  fields,
  rows,
  rowSets,
}: Pick<RowsPage, 'fields' | 'rows' | 'rowSets'>): ReactNode {
  const width = Math.max(fields.length, ...rows.map((row) => row.length));
  const names = Array.from({ length: width }, (_, at) => fields[at] ?? `[${at + 1}]`);
  const show = (row: readonly (string | null)[]): void =>
    inform(
      'Row',
      <Facts
        of={Object.fromEntries(
          names.map((name, at) => [
            name,
            <pre key={name} className="wraps-text">
              {row[at] ?? 'null'}
            </pre>,
          ]),
        )}
      />,
    );
  return (
    // The leading blank keeps `Table` from reading a "_" or ">" at the start of a field name as a formatting prefix.
    <Table
      label="Rows"
      columns={[
        ...(rowSets ? ['Replica set'] : []),
        ...names.map((name) => ` ${name}`),
        '_Actions',
      ]}
    >
      {rows.map((row, number) => (
        <tr key={number}>
          {rowSets && <td className="muted">{rowSets[number]}</td>}
          {names.map((name, at) => (
            <td key={name} className="cell mono">
              {row[at]?.slice(0, 200) ?? <span className="muted">null</span>}
            </td>
          ))}
          <td className="number">
            <button
              type="button"
              className="link"
              aria-label={`Open row ${number + 1}`}
              onClick={() => show(row)}
            >
              Open
            </button>
          </td>
        </tr>
      ))}
    </Table>
  );
}

function Plan({ plan }: { plan: RowsPage['plan'] }): ReactNode {
  const { index, iterator, key, filters, order, bucketId, reasons } = plan;
  return (
    <div className="card-body">
      <details className="plan">
        <summary>
          Query plan: index <code>{index}</code>
          {key.length > 0 ? `, ${iterator} ${key.join(', ')}` : ', from the start'}
          {filters.length > 0 && `, ${plural(filters.length, 'filter')}`}
          {bucketId !== null && `, only bucket ${bucketId}`}
        </summary>
        <Facts
          of={{
            Iterator: iterator,
            Filters: filters.join('; '),
            Order: order.join(', '),
            Why: reasons.join('; '),
          }}
        />
      </details>
    </div>
  );
}
