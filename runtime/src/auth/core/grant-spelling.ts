/**
 * Lists the execute grants that mean something to an application, and finds those whose spelling can never match. A
 * grant that is merely unknown passes, because its function may come with the next deployment.
 */
import { didYouMean } from '../../foundation/suggest.ts';

/** What an application's code lets programs call. */
export interface Callables {
  /** The names of each role's mutations, queries and RPC functions. */
  readonly roles: ReadonlyMap<string, readonly string[]>;
  readonly jobs: readonly string[];
  readonly streams: readonly string[];
}

const JOBS = 'tonearm.jobs.';
const STREAMS = 'tonearm.stream.';
const JOB_VERBS = ['*', 'enqueue', 'cancel', 'wait', 'work'];
const BUILT_IN = /^(box|cartridge|crud|ddl|queue|vshard)\./;

export function executeGrantsOf({ roles, jobs, streams }: Callables): string[] {
  const ofJobs = jobs.flatMap((job) => JOB_VERBS.map((verb) => `${job}.${verb}`));
  return [
    ...[...roles].flatMap(([role, functions]) => withPrefix(`${role}.`, functions)),
    ...withPrefix(JOBS, ofJobs),
    ...withPrefix(STREAMS, streams),
  ];
}

function withPrefix(prefix: string, names: readonly string[]): string[] {
  return names.length === 0 ? [] : ['*', ...names].map((name) => prefix + name);
}

/** Returns what to write instead of an execute grant that can never match, as the end of a sentence. */
export function correctionOf(grant: string, callables: Callables): string | undefined {
  const known = executeGrantsOf(callables);
  // A tube may have any name.
  if (grant === '*' || known.includes(grant) || grant.startsWith('queue.tube.')) return undefined;
  if (/[\s,]/.test(grant)) return 'give each name as a grant of its own, without spaces or commas';
  const dotted = grant.replaceAll('/', '.');
  const meant = meantBy(dotted, known, callables);
  if (meant.length > 0) return `write ${meant.map((name) => `"${name}"`).join(' or ')}`;
  return brokenForm(dotted, known) ?? (dotted === grant ? undefined : `write "${dotted}"`);
}

/** Finds the known grants of which `grant` has only the start or the end. */
function meantBy(grant: string, known: readonly string[], { roles }: Callables): string[] {
  const prefix = grant.slice(0, grant.lastIndexOf('.') + 1);
  if (known.includes(grant)) return [grant];
  if (roles.has(prefix.slice(0, -1)) || BUILT_IN.test(grant)) return [];
  if (known.includes(`${grant}.*`)) return [`${grant}.*`];
  const ofRoles = known.filter((name) => !name.startsWith(JOBS) && !name.startsWith(STREAMS));
  // A wildcard covers the functions of one role, and not every name that starts like it.
  const isBelow = (name: string): boolean =>
    grant.endsWith('.*') && name.startsWith(prefix) && name.endsWith('.*');
  return ofRoles.filter((name) => name.endsWith(`.${grant}`) || isBelow(name));
}

function brokenForm(grant: string, known: readonly string[]): string | undefined {
  const last = grant.slice(grant.lastIndexOf('.') + 1);
  if (grant === 'tonearm.*') return `write "${JOBS}*" or "${STREAMS}*"`;
  if (grant.startsWith(STREAMS) && last === '*' && grant !== `${STREAMS}*`)
    return `write "${STREAMS}NAME" or "${STREAMS}*"`;
  if (!grant.startsWith(JOBS) || grant === `${JOBS}*`) return undefined;
  if (JOB_VERBS.includes(last) && grant !== JOBS + last) return undefined;
  return `write "${JOBS}NAME.VERB", where VERB is one of ${JOB_VERBS.join(', ')}${didYouMean(grant, known)}`;
}
