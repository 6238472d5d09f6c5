/** Predicts what happens to the calls of a function while two versions of an application run side by side. */
import { compareInputs, type InputComparison } from '../../../roles/core/compare-inputs.ts';
import { isSameDescription } from '../../../roles/core/describe-input.ts';
import { asStoredRows, type NameChange, nameChangesOf, type SpaceNames } from './compare-rows.ts';
import { conflictOf, type FunctionDescription } from './describe-function.ts';
import { resultType } from './result-types.ts';

/** What happens to the calls from routers of one version to storages of the other. */
type CallFate = 'run' | 'may-wait' | 'some-wait' | 'all-wait';

export interface FunctionComparison {
  /** `unsafe` is a change that the instances cannot detect. A call that `waits` fails only at its deadline. */
  readonly verdict: 'unchanged' | 'online' | 'waits' | 'unsafe';
  /** Full sentences. */
  readonly reasons: readonly string[];
  /** The calls from the running code to storages with the next code. */
  readonly oldCalls: CallFate;
  /** The calls from the next code to storages with the running code. */
  readonly newCalls: CallFate;
}

interface Finding {
  readonly fate: CallFate;
  readonly reason: string;
  readonly isUnsafe?: boolean;
}

const WORST_FIRST: readonly CallFate[] = ['all-wait', 'some-wait', 'may-wait'];
const HOW_MANY = { 'some-wait': 'Some calls', 'all-wait': 'All calls' } as const;

export function compareFunctions(
  running: FunctionDescription | undefined,
  next: FunctionDescription | undefined,
  spaces: Readonly<Record<'running' | 'next', readonly SpaceNames[]>> = { running: [], next: [] },
): FunctionComparison {
  const changes = nameChangesOf(spaces.running, spaces.next);
  const compared = compareVersions(running, next, changes);
  if (running === undefined || next === undefined) return compared;
  const notes = changes.flatMap((change) => notesOn(running, next, change));
  if (notes.length === 0) return compared;
  const verdict = compared.verdict === 'unchanged' ? 'online' : compared.verdict;
  return { ...compared, verdict, reasons: [...compared.reasons, ...new Set(notes)] };
}

/** Only a run shows what a function without `output` returns, so these waits can be named but not predicted. */
function notesOn(
  running: FunctionDescription,
  next: FunctionDescription,
  { space, running: before, next: after }: NameChange,
): string[] {
  if (running.output !== null && next.output !== null) return [];
  const keys = new Set([...(running.keys ?? []), ...(next.keys ?? [])]);
  return [...new Set([...before.keys(), ...after.keys()])].flatMap((name) =>
    keys.has(name) && before.get(name) !== after.get(name)
      ? [
          `"run" has the key "${name}", which names a changed field of space "${space}". Calls may wait if only one version builds its result with that key. Declare "output" to have it compared.`,
        ]
      : [],
  );
}

function compareVersions(
  running: FunctionDescription | undefined,
  next: FunctionDescription | undefined,
  changes: readonly NameChange[],
): FunctionComparison {
  if (isSameDescription(running && { ...running, keys: [] }, next && { ...next, keys: [] }))
    return { verdict: 'unchanged', reasons: [], oldCalls: 'run', newCalls: 'run' };
  if (running === undefined) {
    const reason = 'The function is new, so its calls wait until the storage has the new code.';
    return summary([], [{ fate: 'all-wait', reason }]);
  }
  if (next === undefined) {
    const reason = 'The function is removed, so calls from the old code wait and then fail.';
    return summary([{ fate: 'all-wait', reason }], []);
  }
  const conflict = conflictBetween(running, next);
  if (conflict !== undefined) {
    const reason = `${conflict}, so all calls between the old and the new code wait.`;
    return summary([{ fate: 'all-wait', reason }], [{ fate: 'all-wait', reason }]);
  }
  const [before, after] = asStoredRows(running, next, changes);
  return summary(
    findings(before, after, 'from the old code to new storages'),
    findings(after, before, 'from the new code to old storages'),
  );
}

function conflictBetween(
  running: FunctionDescription,
  next: FunctionDescription,
): string | undefined {
  if (running.kind !== next.kind) return `The ${running.kind} becomes a ${next.kind}`;
  const conflict = conflictOf(running, next);
  return conflict && `"${conflict}" changes`;
}

function findings(
  caller: FunctionDescription,
  storage: FunctionDescription,
  way: string,
): Finding[] {
  const found = [ofInput(compareInputs(caller.input, storage.input), way)];
  if (caller.output !== null && storage.output !== null) {
    const [given, expected] = [resultType(storage.output, false), resultType(caller.output, true)];
    found.push(ofOutput(compareInputs(given, expected), way));
  } else if (caller.output !== null) {
    const reason = `Calls ${way} wait if the result does not fit "output".`;
    found.push({ fate: 'may-wait', reason });
  }
  if (caller.by !== storage.by) {
    const reason =
      'The source of "by" changes. A call waits if the versions return different keys for it, and an idempotency key does not protect a repeat under the other key.';
    found.push({ fate: 'may-wait', reason });
  }
  return found.filter((finding) => finding !== undefined);
}

function ofInput({ verdict, fields }: InputComparison, way: string): Finding | undefined {
  if (verdict === 'same' || verdict === 'compatible') return undefined;
  if (verdict === 'unknown')
    return { fate: 'may-wait', reason: `Calls ${way} may wait because of ${listed(fields)}.` };
  return {
    fate: verdict,
    reason: `${HOW_MANY[verdict]} ${way} wait because of ${listed(fields)}.`,
  };
}

function ofOutput({ verdict, fields }: InputComparison, way: string): Finding | undefined {
  if (verdict === 'same' || verdict === 'compatible') return undefined;
  const what = listed(fields.map((path) => (path === 'input' ? 'result' : `result.${path}`)));
  if (verdict !== 'unknown')
    return { fate: verdict, reason: `${HOW_MANY[verdict]} ${way} wait because of ${what}.` };
  const reason = `The instances cannot check the changed type of ${what}. Raise the function's "version".`;
  return { fate: 'may-wait', reason, isUnsafe: true };
}

function listed(fields: readonly string[]): string {
  return fields.map((field) => `"${field}"`).join(', ');
}

function summary(old: readonly Finding[], next: readonly Finding[]): FunctionComparison {
  const all = [...old, ...next];
  if (all.length === 0) {
    const reasons = ["The versions can serve each other's calls."];
    return { verdict: 'online', reasons, oldCalls: 'run', newCalls: 'run' };
  }
  const worst = (some: readonly Finding[]): CallFate =>
    WORST_FIRST.find((fate) => some.some((finding) => finding.fate === fate)) ?? 'run';
  return {
    verdict: all.some(({ isUnsafe }) => isUnsafe) ? 'unsafe' : 'waits',
    reasons: [...new Set(all.map(({ reason }) => reason))],
    oldCalls: worst(old),
    newCalls: worst(next),
  };
}
