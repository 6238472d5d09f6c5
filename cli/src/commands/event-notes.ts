/** Says what a list of events leaves out, so that nobody takes it for the whole truth. */
import type { OperationOutput } from '@tonearm/runtime/internal/contract';

const UNRECORDED =
  'The binary protocol, end users, jobs, and steps from other keys are not recorded.';

export function keyNotes({
  next,
  unhashedCalls,
  isQuotaFull,
}: Omit<OperationOutput<'findKeyEvents'>, 'events' | 'keyHash'>): string[] {
  const calls = unhashedCalls === 1 ? '1 other call has' : `${unhashedCalls} other calls have`;
  return [
    next !== null && 'This key has older entries too. Raise --limit to see them.',
    unhashedCalls > 0 &&
      `${calls} no hash, and may have touched this key too. Summaries, batches and queries over several keys have none. "tonearm events --kind admin --limit 1000" lists the latest.`,
    isQuotaFull &&
      'The audit log is full, so it may have dropped entries of this key. The instances\' logs have them as "admin action".',
    UNRECORDED,
  ].filter((note) => note !== false);
}

export function subjectNotes(
  subject: Readonly<Record<'space' | 'function', string | undefined>>,
): string[] {
  if (subject.space === undefined) return subject.function === undefined ? [] : [UNRECORDED];
  return ['Functions, routes and key lookups may use this space without naming it.', UNRECORDED];
}

/** Returns advice for a search by actor that found nothing, because people leave out the prefix of the name. */
export function actorNotes(actor: string | undefined, found: number): string[] {
  if (actor === undefined || actor.includes(':') || found > 0) return [];
  return [
    `For an API token, pass --actor token:${actor}, and for single sign-on, --actor sso:${actor}.`,
  ];
}
