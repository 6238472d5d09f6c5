/** Predicts what a rollout does to the spaces of one replica set. */

import { isSameDescription } from '../../roles/core/describe-input.ts';
import { explainNewIndex, type NewIndex } from '../../schema/indexes/core/new-indexes.ts';
import {
  explainMisfit,
  judgeMemoryFit,
  type RowStep,
} from '../../schema/migrations/core/memory-fit.ts';
import { whyRenamed } from '../../schema/migrations/core/renamed-migrations.ts';
import { compareShapes, named } from '../../schema/spaces/core/compare-shapes.ts';
import { judgeDeclaration, showDifferences } from '../../schema/spaces/core/plan-declared.ts';
import type { SchemaState } from '../../schema/spaces/core/schema-state.ts';
import type { SpaceShape } from '../../schema/spaces/core/space-shape.ts';
import { withFields } from '../../storage/core/spaces/altered-format.ts';
import { type Access, judgeAccess } from '../../storage/core/spaces/judge-access.ts';
import { valueOfNil } from '../../storage/core/spaces/missing-values.ts';
import { showValue } from '../../storage/core/spaces/show-value.ts';
import { spaceFormat } from '../../storage/core/spaces/space-definition.ts';
import type { Finding, Note } from './check-report.ts';
import type { DeclarationDescription } from './deployment.ts';
import { buildNotes, diskTypeNotes, type IndexRoom } from './index-findings.ts';
import { totalNotes } from './total-findings.ts';

export interface SpacePlan extends IndexRoom {
  readonly state: SchemaState;
  /** Whether every instance can store totals. */
  readonly hasTotals: boolean;
  /** The declarations of the roles that the replica set runs, before and after the rollout. */
  readonly running: readonly DeclarationDescription[];
  readonly next: readonly DeclarationDescription[];
  /** The migrations of the new code, and those of them that the replica set has not completed. */
  readonly known: readonly string[];
  readonly pending: readonly string[];
  /** What the pending migrations do, or undefined if that could not be predicted. */
  readonly rehearsal:
    | {
        readonly spaces: readonly SpaceShape[];
        readonly steps: readonly RowStep[];
        readonly unfinished?: string;
      }
    | undefined;
  /** Why an instance would reject a declaration, by the name of the space. */
  readonly refusals: ReadonlyMap<string, string | undefined>;
}

/** Only a run shows what a function returns, and which spaces it opens. */
const RESULTS_MAY_WAIT =
  'Calls of a function of any role wait if its result has a changed field outside a whole row and it has no "output", or if it lists the fields of a row.';
const NOT_SPREAD =
  'The release has a new migration, so each replica set makes these changes only when it is updated. Until then, crud calls from new code that need them fail.';

export function spaceFindings(plan: SpacePlan): Finding[] {
  const { running, next, rehearsal } = plan;
  const names = new Set([
    ...[...next, ...running].map(({ name }) => name),
    ...(rehearsal?.steps ?? []).map(({ space }) => space),
    ...(rehearsal?.spaces ?? [])
      .map(({ name }) => name)
      .filter((name) => plan.refusals.get(name) !== undefined || indexNotes(plan, name).length > 0),
  ]);
  return [...names].flatMap((name) => findingsOf('space', name, notesOf(plan, name)));
}

/** `rejected` lists the unique indexes that the migrations must not add. */
export function migrationFindings(
  { state, known, pending, rehearsal }: SpacePlan,
  rejected: readonly NewIndex[],
): Finding[] {
  return pending.flatMap((name) => {
    const renamed = whyRenamed(name, state.migrations, known);
    if (renamed !== undefined) return findingsOf('migration', name, [['unsafe', `${renamed}.`]]);
    if (rehearsal === undefined) {
      const reason =
        'A new migration reads rows, throws or takes too long without rows, so its effect is unknown. It may pause writes or need more memory.';
      return findingsOf('migration', name, [['pauses-writes', reason]]);
    }
    if (rehearsal.unfinished?.includes(`"${name}"`) === true)
      return findingsOf('migration', name, [['unsafe', rehearsal.unfinished]]);
    const index = rejected.find(({ migration }) => migration === name);
    if (index !== undefined)
      return findingsOf('migration', name, [['unsafe', explainNewIndex(index)]]);
    const copies = rehearsal.steps.some(
      (step) => step.migration === name && step.kind === 'remake',
    );
    return [{ kind: 'migration', name, verdict: copies ? 'pauses-writes' : 'online', reasons: [] }];
  });
}

export function findingsOf(kind: string, name: string, notes: readonly Note[]): Finding[] {
  if (notes.length === 0) return [{ kind, name, verdict: 'unchanged', reasons: [] }];
  return notes.map(([verdict, reason]) => ({ kind, name, verdict, reasons: [reason] }));
}

function notesOf(plan: SpacePlan, name: string): readonly Note[] {
  const refusal = plan.refusals.get(name);
  if (refusal !== undefined) return [['unsafe', refusal]];
  const [before, after] = [named(plan.running, name), named(plan.next, name)];
  const steps = (plan.rehearsal?.steps ?? []).filter(({ space }) => space === name);
  const ofSteps = [...steps.flatMap((step) => stepNotes(plan, step)), ...indexNotes(plan, name)];
  if (after === undefined) return ofSteps.length > 0 ? ofSteps : removalNotes(plan, name);
  const notes = [
    ...ofSteps,
    ...declarationNotes(plan, after),
    ...totalNotes(plan, {
      before: before?.shape,
      migrated: storedAfter(plan, name),
      after: after.shape,
    }),
    ...defaultNotes(plan, before, after),
    ...(before === undefined
      ? []
      : [...nameNotes(before, after), ...oldCodeNotes(plan, before, after)]),
  ];
  const hasOtherFields = before !== undefined && !isSameDescription(before.names, after.names);
  return hasOtherFields && notes.length > 0 ? [...notes, ['online', RESULTS_MAY_WAIT]] : notes;
}

function rowsOf({ memory }: SpacePlan, space: string): number | undefined {
  return named(memory.spaces, space)?.rows;
}

function stepNotes(plan: SpacePlan, step: RowStep): readonly Note[] {
  const by = `Migration "${step.migration}"`;
  switch (step.kind) {
    case 'remake':
      return [
        ['pauses-writes', `${by} copies the space. Writes to it fail until the copy ends.`],
        ...misfitNotes(plan, step),
      ];
    case 'change-rows':
      return [
        ['online', `${by} changes rows in the background, so code sees them before and after.`],
      ];
    case 'drop-index':
      return [['online', `${by} drops an index.`]];
    case 'drop-total':
      return [['online', `${by} drops a total.`]];
    default: {
      const what = step.kind === 'rename' ? `renames it to "${step.to}"` : 'drops it with its rows';
      return named(plan.running, step.space) === undefined
        ? [['online', `${by} ${what}.`]]
        : [
            [
              'pauses-writes',
              `${by} ${what}. The running code declares it, and then cannot use it.`,
            ],
          ];
    }
  }
}

function misfitNotes({ memory, rehearsal, replicaSet }: SpacePlan, step: RowStep): readonly Note[] {
  const fit = judgeMemoryFit(memory, rehearsal?.steps ?? []);
  if (fit?.fits !== false || fit.space !== step.space) return [];
  return [
    ['needs-memory', `On ${replicaSet}, if the rows keep their size, ${explainMisfit(fit)}.`],
  ];
}

/** A space that disappears from the code while one with its fields, or some of them, appears has probably been renamed. */
function removalNotes(plan: SpacePlan, name: string): readonly Note[] {
  const stored = named(plan.state.spaces, name);
  const twin = plan.next.find(
    ({ shape }) =>
      stored !== undefined &&
      named(plan.state.spaces, shape.name) === undefined &&
      [judgeAccess(stored, shape), judgeAccess(shape, stored)].some(({ kind }) => kind !== 'never'),
  );
  if (twin === undefined || rowsOf(plan, name) === 0)
    return [
      ['online', 'The new code does not declare it. Its rows stay until a migration drops it.'],
    ];
  const reason = `The new code declares "${twin.name}" instead, which would start empty. Keep the name, or move the rows with renameSpace('${name}', '${twin.name}') in a migration.`;
  return [['unsafe', reason]];
}

function storedAfter({ rehearsal, state }: SpacePlan, name: string): SpaceShape | undefined {
  return named(rehearsal?.spaces ?? state.spaces, name);
}

function declarationNotes(plan: SpacePlan, after: DeclarationDescription): readonly Note[] {
  const { state, known, rehearsal } = plan;
  const migrated = { ...state, spaces: rehearsal?.spaces ?? state.spaces };
  const verdict = judgeDeclaration(migrated, after.shape, known);
  const stored = storedAfter(plan, after.name);
  if (verdict.kind === 'incompatible')
    return [['pauses-writes', `It needs a migration: ${showDifferences(verdict.differences)}.`]];
  if (stored === undefined)
    return verdict.kind === 'older'
      ? [['unsafe', 'A migration that this code lacks has removed the space.']]
      : [['online', 'The space is new.']];
  if (verdict.kind === 'older') return rollbackNotes(accessOf(stored, after));
  return additionNotes(plan, stored, after.shape);
}

function accessOf(stored: SpaceShape, { shape, names }: DeclarationDescription): Access {
  return judgeAccess(
    stored,
    shape,
    Object.keys(names).filter((field) => names[field] === null),
  );
}

function rollbackNotes({ kind, reasons }: Access): readonly Note[] {
  const start = 'The stored space is newer than this code';
  if (kind === 'always') return [['online', `${start}, and stays as it is.`]];
  if (kind === 'never')
    return [['unsafe', `${start}, which cannot use it: ${reasons.join('; ')}.`]];
  return [['waits', `${start}, so some calls fail: ${reasons.join('; ')}.`]];
}

function additionNotes(plan: SpacePlan, stored: SpaceShape, wanted: SpaceShape): readonly Note[] {
  const { fields, indexes, totals } = compareShapes(stored, wanted);
  const notes = fields.map(
    ({ name }): Note => [
      'online',
      `Field "${name}" is ${named(stored.format, name) ? 'widened' : 'added'}.`,
    ],
  );
  const isChanged = notes.length + indexes.length + totals.length > 0;
  return isChanged && plan.pending.length > 0 ? [...notes, ['waits', NOT_SPREAD]] : notes;
}

function indexNotes(plan: SpacePlan, name: string): readonly Note[] {
  const [stored, wanted] = [storedAfter(plan, name), named(plan.next, name)?.shape];
  const impossible = [stored, wanted].flatMap((shape) => (shape ? diskTypeNotes(shape) : []));
  if (stored === undefined || impossible.length > 0) return impossible;
  const migrated = { ...plan.state, spaces: plan.rehearsal?.spaces ?? plan.state.spaces };
  const declared =
    wanted !== undefined && judgeDeclaration(migrated, wanted, plan.known).kind === 'extend'
      ? compareShapes(stored, wanted).indexes
      : [];
  return buildNotes(plan, stored, [...migratedIndexes(plan, stored), ...declared]);
}

/** Returns the indexes that migrations build over existing rows. A copy of a space gets its indexes while it is empty. */
function migratedIndexes(
  { state, rehearsal }: SpacePlan,
  after: SpaceShape,
): SpaceShape['indexes'] {
  const copies = (rehearsal?.steps ?? []).flatMap((step) =>
    step.kind === 'remake' && step.space === after.name ? step.shape : [],
  );
  const { indexes } = copies.at(-1) ?? named(state.spaces, after.name) ?? after;
  return after.indexes.filter((index) => !isSameDescription(named(indexes, index.name), index));
}

/** A field keeps the missing value that it was added with, even if that release was rolled back. */
function defaultNotes(
  plan: SpacePlan,
  before: DeclarationDescription | undefined,
  { name: space, shape, names }: DeclarationDescription,
): readonly Note[] {
  return Object.entries(shape.defaults ?? {}).flatMap(([field, value]): Note[] => {
    const name = names[field];
    if (typeof name !== 'string' || before?.shape.defaults?.[field] === value) return [];
    const kept = named(storedAfter(plan, space)?.format ?? [], field)?.missingValue;
    if (kept === undefined || kept === value) return [];
    const reason = `The new default of "${name}" applies only to new rows. Rows that do not store the field still read as ${showValue(valueOfNil(kept))}, with which it was added. Use changeRows to change them.`;
    return [['online', reason]];
  });
}

function nameNotes(before: DeclarationDescription, after: DeclarationDescription): readonly Note[] {
  return Object.entries(after.names).flatMap(([stored, name]): Note[] => {
    const earlier = before.names[stored];
    if (earlier === undefined || earlier === name) return [];
    if (earlier === null) return [['online', `Field "${name}" is no longer retired.`]];
    const what = name === null ? 'retired' : `renamed to "${name}"`;
    return [['online', `Field "${earlier}" is ${what}.`]];
  });
}

/** The running code serves until the end of the rollout, and again after a rollback. */
function oldCodeNotes(
  plan: SpacePlan,
  before: DeclarationDescription,
  after: DeclarationDescription,
): readonly Note[] {
  const [present, stored] = [named(plan.state.spaces, after.name), storedAfter(plan, after.name)];
  if (present === undefined || stored === undefined) return [];
  const { fields, indexes } = compareShapes(stored, after.shape);
  const final = {
    ...stored,
    format: spaceFormat(stored.name, withFields(stored.format, fields)),
    indexes: [...stored.indexes, ...indexes],
  };
  const { kind, reasons } = accessOf(final, before);
  const known = accessOf(present, before).reasons;
  const added = reasons.filter((reason) => !known.includes(reason));
  if (added.length === 0) return [];
  const calls = kind === 'never' ? 'all calls' : 'some calls';
  return [
    [
      'waits',
      `Afterwards, ${calls} of the running code wait, also after a rollback: ${added.join('; ')}.`,
    ],
  ];
}
