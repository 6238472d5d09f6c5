/** Combines what the leaders report into one description of each space. */
import type { SpaceOverview } from '../../contract/admin/spaces.ts';
import type { DeclaredSpace } from '../../roles/api/spaces/define-space.ts';
import { RowView } from '../../roles/api/spaces/row-view.ts';
import { partName } from '../../storage/core/spaces/index-paths.ts';
import { groupOf, type Holder, newestCopy } from './space-holders.ts';

interface Application {
  readonly hasCrud: (roles: readonly string[]) => boolean;
  readonly declared: (space: string) => DeclaredSpace | undefined;
}

export function describeSpaces(all: readonly Holder[], application: Application): SpaceOverview[] {
  const bySpace = Map.groupBy(all, (one) =>
    JSON.stringify([one.local.definition.name, groupOf(one)]),
  );
  return [...bySpace.values()]
    .flatMap(([first, ...rest]) => (first ? describe([first, ...rest], application) : []))
    .toSorted((a, b) => a.name.localeCompare(b.name, 'en'));
}

function describe(
  holders: readonly [Holder, ...Holder[]],
  { hasCrud, declared }: Application,
): SpaceOverview {
  const [{ local, vshardGroup }] = holders;
  const { definition, shardingKey } = local;
  const { name, format, indexes, engine = 'memory', totalOf, isReference } = definition;
  const counted: readonly Holder[] = isReference ? [newestCopy(holders)] : holders;
  return {
    name,
    engine,
    ...(totalOf && { totalOf: totalOf.space }),
    group: shardingKey && vshardGroup,
    shardingKey: shardingKey && [...shardingKey],
    ...(isReference && { referenceGroup: vshardGroup }),
    isRouted: shardingKey !== null && holders.every(({ roles }) => hasCrud(roles)),
    rows: counted.reduce((sum, one) => sum + (one.local.rows ?? 0), 0),
    fields: format.map(({ name, type, isNullable }) => ({ name, type, isNullable })),
    indexes: indexes.map((index) => ({
      name: index.name,
      type: index.type ?? 'tree',
      unique: index.unique,
      parts: index.parts.map((part) => partName(format, part)),
      bytes: indexBytes(holders, index.name),
    })),
    ...declaredNamesOf(declared(name)),
    replicaSets: holders.map(({ uuid, name, local: { rows, stats } }) => ({
      ...{ uuid, name, rows },
      bytes: stats?.indexes.reduce((sum, one) => sum + one.bytes, stats.tupleBytes) ?? null,
    })),
  };
}

function declaredNamesOf(space: DeclaredSpace | undefined): Pick<SpaceOverview, 'declaredNames'> {
  const fields = space === undefined ? [] : RowView.of(space).fields;
  const renamed = fields.flatMap(({ name, stored }) =>
    name === stored ? [] : [[stored, name] as const],
  );
  return renamed.length > 0 ? { declaredNames: Object.fromEntries(renamed) } : {};
}

function indexBytes(holders: readonly Holder[], index: string): number | null {
  const sizes = holders.flatMap(
    ({ local }) => local.stats?.indexes.find(({ name }) => name === index)?.bytes ?? [],
  );
  return sizes.length === 0 ? null : sizes.reduce((sum, bytes) => sum + bytes);
}
