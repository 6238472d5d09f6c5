import type { SpaceOverview, SpacesOverview } from '@tonearm/runtime/internal/contract';
import type { ReactNode } from 'react';
import { useGet, useSession } from '../../api/queries.ts';
import { Icon } from '../../components/icon.tsx';
import { Card, Page, Stat, Table, Tabs, useChoice } from '../../components/layout.tsx';
import { Empty, Loaded, Notice } from '../../components/states.tsx';
import { bytes, compact, count, NONE, plural, sum } from '../../format.ts';
import { href, useRoute } from '../../shell/route.ts';
import { declaredName } from './declared-name.ts';
import { KeyLookup } from './key-lookup.tsx';
import { Migrations } from './migrations.tsx';
import { Rows } from './rows.tsx';
import { Busiest, Largest } from './top-keys.tsx';

const TABS = ['spaces', 'keys', 'migrations'] as const;
const VIEWS = ['rows', 'structure'] as const;

const groupOf = (space: SpaceOverview): string | null =>
  space.group ?? space.referenceGroup ?? null;
const keyOf = (space: SpaceOverview): string => JSON.stringify([space.name, groupOf(space)]);

export function DataPage(): ReactNode {
  const tab = useChoice('tab', TABS);
  return (
    <Page title="Data">
      <Tabs label="Views" param="tab" choices={TABS} />
      {tab === 'spaces' && <Spaces />}
      {tab === 'keys' && <Keys />}
      {tab === 'migrations' && <Migrations />}
    </Page>
  );
}

function Keys(): ReactNode {
  if (useSession().data?.grants?.read.length === 0)
    return (
      <Empty icon="lock" title="Your grants do not cover any space">
        Keys are shown only for the spaces that you may read.
      </Empty>
    );
  return (
    <>
      <KeyLookup />
      <Busiest />
      <Largest />
    </>
  );
}

function Spaces(): ReactNode {
  const query = useGet<SpacesOverview>('spaces', 10_000);
  const { params } = useRoute();
  return (
    <Loaded query={query}>
      {({ spaces, missing }) => {
        const wanted = params.get('space');
        const named = spaces.filter(({ name }) => name === wanted);
        const group = params.get('group');
        const chosen =
          wanted === null
            ? (spaces.find(({ isReadable }) => isReadable) ?? spaces[0])
            : (named.find((one) => groupOf(one) === (group ?? 'default')) ??
              (group === null ? named[0] : undefined));
        const nothing = <NoSpace name={wanted} group={group} isPartial={missing.length > 0} />;
        return (
          <>
            {missing.length > 0 && (
              <Notice tone="warn">
                The spaces and counts leave out {missing.map(({ name }) => name).join(', ')}: no
                leader responds there.
              </Notice>
            )}
            {spaces.length === 0 ? (
              nothing
            ) : (
              <div className="split">
                <SpaceList spaces={spaces} chosen={chosen} />
                {chosen === undefined ? nothing : <Space key={keyOf(chosen)} space={chosen} />}
              </div>
            )}
          </>
        );
      }}
    </Loaded>
  );
}

function NoSpace(props: {
  name: string | null;
  group: string | null;
  isPartial: boolean;
}): ReactNode {
  const { name, group, isPartial } = props;
  const what =
    name === null ? 'no spaces' : `no space "${name}"${group ? ` in the group ${group}` : ''}`;
  if (isPartial)
    return <Empty icon="data" title={`The replica sets that responded have ${what}`} />;
  if (name !== null) return <Empty icon="search" title={`There is ${what}`} />;
  return (
    <Empty icon="data" title="There are no spaces yet">
      A role creates them, or <a href={href('config', { file: 'schema.yml' })}>schema.yml</a>{' '}
      declares them.
    </Empty>
  );
}

function SpaceList({
  spaces,
  chosen,
}: {
  spaces: readonly SpaceOverview[];
  chosen: SpaceOverview | undefined;
}): ReactNode {
  return (
    <Card title={plural(spaces.filter(({ totalOf }) => totalOf === undefined).length, 'space')}>
      <nav className="tree" aria-label="Spaces">
        {spaces.map((space) => {
          const group = groupOf(space) === 'default' ? null : groupOf(space);
          return (
            <a
              key={keyOf(space)}
              href={href('data', { space: space.name, group })}
              aria-current={space === chosen ? 'true' : undefined}
            >
              <Icon name={space.isReadable === false ? 'lock' : 'data'} />
              <span className="name">
                {space.name} {group !== null && <span className="muted">{group}</span>}
              </span>
              <span className="muted small">
                {space.rows === undefined ? NONE : compact(space.rows)}
              </span>
            </a>
          );
        })}
      </nav>
    </Card>
  );
}

function Space({ space }: { space: SpaceOverview }): ReactNode {
  const view = useChoice('view', VIEWS);
  return (
    <div className="page">
      <Card title={space.name}>
        <Figures space={space} />
      </Card>
      <Tabs label="Views of the space" param="view" choices={VIEWS} />
      {view === 'structure' && <Structure space={space} />}
      {view === 'rows' &&
        (space.isReadable === false ? (
          <Empty icon="lock" title="Your grants do not cover this space">
            Its rows need the read grant for {space.totalOf ?? space.name}.
          </Empty>
        ) : (
          <Rows space={space} />
        ))}
    </div>
  );
}

function Figures({ space }: { space: SpaceOverview }): ReactNode {
  const isOnDisk = space.engine === 'disk';
  const isReference = space.referenceGroup !== undefined;
  const sets = plural(space.replicaSets.length, 'replica set');
  const isMeasured = space.replicaSets.every((set) => set.bytes !== null);
  return (
    <dl className="stats">
      <Stat
        label={space.totalOf === undefined ? 'Rows' : 'Groups'}
        value={count(space.rows)}
        note={`${space.totalOf === undefined ? '' : `of ${space.totalOf}, `}${isReference ? 'copied to' : 'in'} ${sets}`}
      />
      <Stat
        label="Size"
        value={isMeasured ? bytes(sum(space.replicaSets.map((set) => set.bytes))) : NONE}
        note={`${isReference ? 'of all copies, ' : ''}${isOnDisk ? 'on disk, without indexes' : 'in memory, with indexes'}`}
      />
      <Stat label="Indexes" value={space.indexes.length} />
      <Stat label="Sharding" {...shardingOf(space)} />
    </dl>
  );
}

function shardingOf(space: SpaceOverview): { readonly value: string; readonly note?: string } {
  const { group, shardingKey, referenceGroup } = space;
  if (referenceGroup !== undefined) return { value: 'Reference', note: 'a copy on every storage' };
  if (group === null) return { value: 'Local' };
  const names = shardingKey?.map((name) => declaredName(space, name)) ?? [];
  return { value: group, note: `by ${names.join(', ')}` };
}

function Structure({ space }: { space: SpaceOverview }): ReactNode {
  return (
    <>
      <Card title="Indexes">
        <Table label="Indexes" columns={['Name', 'Fields', 'Type', '>Size']}>
          {space.indexes.map((index) => (
            <tr key={index.name}>
              <th scope="row">{declaredName(space, index.name)}</th>
              <td>{index.parts.map((name) => declaredName(space, name)).join(', ')}</td>
              <td>{index.unique ? `${index.type}, unique` : index.type}</td>
              <td className="number">{bytes(index.bytes)}</td>
            </tr>
          ))}
        </Table>
      </Card>
      <Card title="Fields">
        <Table label="Fields" columns={['Name', 'Type']}>
          {space.fields.map(({ name, type, isNullable }) => (
            <tr key={name}>
              <th scope="row">
                {declaredName(space, name)}
                {declaredName(space, name) !== name && (
                  <span className="muted"> stored as {name}</span>
                )}
              </th>
              <td>{isNullable ? `${type}, nullable` : type}</td>
            </tr>
          ))}
        </Table>
      </Card>
      <Card title="Distribution">
        <Table label="Distribution" columns={['Replica set', '>Rows', '>Size']}>
          {space.replicaSets.map((set) => (
            <tr key={set.uuid}>
              <th scope="row">{set.name}</th>
              <td className="number">{count(set.rows)}</td>
              <td className="number">{bytes(set.bytes)}</td>
            </tr>
          ))}
        </Table>
      </Card>
    </>
  );
}
