/** Predicts what a rollout does to the change streams of one replica set. */
import { named } from '../../schema/spaces/core/compare-shapes.ts';
import { fitsField } from '../../storage/core/spaces/field-types.ts';
import { judgeAccess } from '../../storage/core/spaces/judge-access.ts';
import type { Finding, Note } from './check-report.ts';
import type { RoleChange } from './code-findings.ts';
import type { StreamDescription } from './deployment.ts';
import { findingsOf, type SpacePlan } from './space-findings.ts';

export function streamFindings({ running, next }: RoleChange, plan: SpacePlan): Finding[] {
  const before = running.flatMap(({ streams }) => streams);
  const after = next.flatMap(({ streams }) => streams);
  const removed = before.filter(({ name }) => named(after, name) === undefined);
  return [
    ...after.flatMap((stream) =>
      findingsOf('stream', stream.name, notesOf(plan, named(before, stream.name), stream)),
    ),
    ...removed.flatMap((stream) => findingsOf('stream', stream.name, [removalNote(stream)])),
  ];
}

function removalNote({ name, whenFull }: StreamDescription): Note {
  const risk = whenFull === 'reject' ? ', or its backlog fills and writes to its spaces fail' : '';
  return [
    'online',
    `The stream is removed, but its changes are still captured. Run "tonearm stream drop ${name}" after the rollout${risk}.`,
  ];
}

function notesOf(
  plan: SpacePlan,
  old: StreamDescription | undefined,
  stream: StreamDescription,
): readonly Note[] {
  if (old === undefined) return [['online', 'The stream is new.']];
  const kept = stream.spaces.filter((space) => old.spaces.includes(space));
  const notes = kept.flatMap((space) => remakeNotes(plan, stream, space));
  if (kept.length === old.spaces.length && kept.length === stream.spaces.length) return notes;
  const reason = `Its spaces change, but it captures the old ones until you run "tonearm stream drop ${stream.name}" after the rollout.`;
  return [...notes, ['waits', reason]];
}

function remakeNotes(plan: SpacePlan, { isStrict }: StreamDescription, space: string): Note[] {
  const step = plan.rehearsal?.steps.find((each) => each.kind === 'remake' && each.space === space);
  if (step === undefined) return [];
  const by = `Migration "${step.migration}" rebuilds "${space}"`;
  const field = isStrict ? unreadableField(plan, space) : undefined;
  if (field === undefined)
    return [['online', `${by}, so the consumer gets "clear" and a copy of all rows.`]];
  return [
    [
      'unsafe',
      `${by}. An event that was captured earlier may not fit the field "${field}", and the stream would stop at it. Convert such rows with the stream's option "upgrade".`,
    ],
  ];
}

/** Returns a declared field that a row of today may not fit, by the rules of `RowView.fromStored` for a past row. */
function unreadableField({ state, next }: SpacePlan, space: string): string | undefined {
  const [stored, declared] = [named(state.spaces, space), named(next, space)];
  if (stored === undefined || declared === undefined) return undefined;
  const { shape, names } = declared;
  const { checkedFields } = judgeAccess(stored, shape);
  const hasUndeclared = stored.format.some(({ name }) => named(shape.format, name) === undefined);
  const misfit = shape.format.find((field) => {
    if (typeof names[field.name] !== 'string') return false;
    if (named(stored.format, field.name) !== undefined) return checkedFields.includes(field.name);
    return (
      hasUndeclared || !(fitsField(field, null) || Object.hasOwn(shape.defaults ?? {}, field.name))
    );
  });
  return misfit && (names[misfit.name] ?? undefined);
}
