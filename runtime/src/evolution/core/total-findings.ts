/** Predicts which totals of a space a rollout builds, and which code cannot read one for a time. */
import { compareShapes, named, totalsIn } from '../../schema/spaces/core/compare-shapes.ts';
import { judgeDeclaration } from '../../schema/spaces/core/plan-declared.ts';
import type { SchemaState } from '../../schema/spaces/core/schema-state.ts';
import type { SpaceShape, TotalShape } from '../../schema/spaces/core/space-shape.ts';
import { showGroups } from '../../storage/core/spaces/total-definition.ts';
import type { Note } from './check-report.ts';

interface TotalPlan {
  readonly state: SchemaState;
  readonly hasTotals: boolean;
  readonly known: readonly string[];
  readonly pending: readonly string[];
}

interface Versions {
  /** The space as the running code declares it. */
  readonly before: SpaceShape | undefined;
  /** The space as it is stored after the migrations. */
  readonly migrated: SpaceShape | undefined;
  /** The space as the new code declares it. */
  readonly after: SpaceShape;
}

export function totalNotes(
  plan: TotalPlan,
  { before, migrated, after }: Versions,
): readonly Note[] {
  if (migrated === undefined) return plan.hasTotals ? [] : totalsIn(after).map(upgradeNote);
  const isOlder =
    judgeDeclaration({ ...plan.state, spaces: [migrated] }, after, plan.known).kind === 'older';
  if (isOlder)
    return unreadable(after, totalsIn(migrated)).map(({ name }) => [
      'waits',
      `Total "${name}" has been dropped or changed by newer code, so the calls that read it fail.`,
    ]);
  const { totals: built } = compareShapes(migrated, after);
  const present = named(plan.state.spaces, after.name)?.totals ?? [];
  const wasUnreadable = before === undefined ? [] : unreadable(before, present);
  const lost = (before === undefined ? [] : unreadable(before, [...totalsIn(migrated), ...built]))
    .filter((total) => !wasUnreadable.includes(total))
    .map(
      ({ name }): Note => [
        'waits',
        `Afterwards, the calls of the running code that read total "${name}" wait, also after a rollback. To avoid this, stop reading it in an earlier rollout.`,
      ],
    );
  return [...built.map((total) => buildNote(plan, total)), ...lost];
}

function buildNote({ hasTotals, pending }: TotalPlan, total: TotalShape): Note {
  if (!hasTotals) return upgradeNote(total);
  const built = `Total "${total.name}" is built, with a row in memory for each group`;
  return pending.length === 0
    ? ['online', `${built}.`]
    : [
        'waits',
        `${built}. That begins after the migrations, and the calls that read it wait until it ends.`,
      ];
}

function upgradeNote({ name }: TotalShape): Note {
  return [
    'waits',
    `Total "${name}" is built only when every instance runs Tonearm 0.7.0 or later, and the calls that read it wait until then. To avoid this, upgrade Tonearm in a rollout of its own.`,
  ];
}

/** Returns the totals of a declaration whose groups, sums or indexes are not among the stored ones. */
function unreadable(declared: SpaceShape, stored: readonly TotalShape[]): readonly TotalShape[] {
  return totalsIn(declared).filter(({ name, by, sum, indexes }) => {
    const own = named(stored, name);
    return (
      own === undefined ||
      showGroups(own.by) !== showGroups(by) ||
      !sum.every((field) => own.sum.includes(field)) ||
      !indexes.every(
        (index) =>
          JSON.stringify(named(own.indexes, index.name)?.parts) === JSON.stringify(index.parts),
      )
    );
  });
}
