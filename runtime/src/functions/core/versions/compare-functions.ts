/** Predicts what happens to the calls of a function while two versions of an application run side by side. */
import { compareInputs, type InputComparison } from '../../../roles/core/compare-inputs.ts';
import { isSameDescription } from '../../../roles/core/describe-input.ts';
import { asStoredRows, type NameChange, nameChangesOf, type SpaceNames } from './compare-rows.ts';
import {
  conflictOf,
  type FunctionDescription,
  hasSameBy,
  isSameSource,
} from './describe-function.ts';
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
  const notes = changes.flatMap((change) => [
    ...notesOn(running, next, change),
    ...(running.listsFields || next.listsFields ? listingNotes(change) : []),
  ]);
  if (notes.length === 0) return compared;
  const reasons = [...new Set(notes.map(({ reason }) => reason))];
  if (notes.every(({ fate }) => fate === 'run')) {
    const verdict = compared.verdict === 'unchanged' ? 'online' : compared.verdict;
    return { ...compared, verdict, reasons: [...compared.reasons, ...reasons] };
  }
  const atLeast = (fate: CallFate): CallFate => (fate === 'run' ? 'may-wait' : fate);
  return {
    verdict: compared.verdict === 'unsafe' ? 'unsafe' : 'waits',
    reasons: compared.verdict === 'online' ? reasons : [...compared.reasons, ...reasons],
    oldCalls: atLeast(compared.oldCalls),
    newCalls: atLeast(compared.newCalls),
  };
}

/** Without `output`, a wait can be predicted only for an object that the source of `run` plainly returns. */
function notesOn(
  running: FunctionDescription,
  next: FunctionDescription,
  change: NameChange,
): Finding[] {
  const hasParts = next.kind === 'queryAll';
  if (running.output !== null && next.output !== null && !hasParts) return [];
  const { space, running: before, next: after } = change;
  const keys = new Set([...(running.keys ?? []), ...(next.keys ?? [])]);
  const waiting = [
    ...unmatchedKeys(running, next, before, after),
    ...unmatchedKeys(next, running, after, before),
  ];
  const advice = hasParts
    ? 'To avoid that, return whole rows or the same keys in both versions. "output" does not describe the parts of a queryAll.'
    : 'To avoid that, roll out an "output" first, and keep its keys when you change the field.';
  return [...new Set([...before.keys(), ...after.keys()])].flatMap((name): Finding[] => {
    const field = `the key "${name}", which names a changed field of space "${space}"`;
    if (waiting.includes(name)) {
      const reason = `The versions of "run" seem to differ in how they return ${field}, so calls that use the space may wait. ${advice}`;
      return [{ fate: 'may-wait', reason }];
    }
    if (!keys.has(name) || before.get(name) === after.get(name)) return [];
    const reason = `"run" has ${field}. Calls may wait unless both versions return it in an object literal without a spread. ${advice}`;
    return [{ fate: 'run', reason }];
  });
}

/** An `output` does not help here, because it says nothing about the contents of a string. */
function listingNotes({ space, running, next }: NameChange): Finding[] {
  const kept = new Set(next.values());
  const isRenamed = [...running].some(
    ([name, stored]) => kept.has(stored) && next.get(name) !== stored,
  );
  const reason = `"run" turns the field names of a row into strings, so calls that use space "${space}" may wait. To avoid that, first roll out a version that returns the row itself.`;
  return isRenamed ? [{ fate: 'may-wait', reason }] : [];
}

/** Returns the keys in the result of `one` for which `translate-result.ts` would refuse a result of either version. */
function unmatchedKeys(
  one: FunctionDescription,
  other: FunctionDescription,
  own: NameChange['next'],
  theirs: NameChange['next'],
): string[] {
  const inBoth = new Set(theirs.values());
  const returned = (one.literals ?? []).filter(({ isReturned }) => isReturned);
  return returned.flatMap(({ keys, isOpen, isComputed }) => {
    const isWhole = isOpen || [...theirs.keys()].every((name) => keys.includes(name));
    return (isOpen && isComputed ? [...theirs.keys()] : keys).filter((key) => {
      const stored = own.get(key);
      const isUnmatched = other.keys?.includes(key) !== true;
      // Beside a spread row, the key is a field for one version and an addition for the other, even if both write it.
      if (stored === undefined) return isWhole && theirs.has(key) && (isOpen || isUnmatched);
      if (isOpen || theirs.get(key) === stored) return false;
      return theirs.has(key) || (inBoth.has(stored) && isUnmatched);
    });
  });
}

function isUnchanged(one: FunctionDescription, other: FunctionDescription): boolean {
  const declared = ({ kind, input, output, version }: FunctionDescription): unknown => [
    kind,
    input,
    output,
    version,
  ];
  return (
    isSameDescription(declared(one), declared(other)) &&
    hasSameBy(one, other) &&
    isSameSource([one.merge, one.parsedMerge], [other.merge, other.parsedMerge])
  );
}

function compareVersions(
  running: FunctionDescription | undefined,
  next: FunctionDescription | undefined,
  changes: readonly NameChange[],
): FunctionComparison {
  if (running && next ? isUnchanged(running, next) : running === next)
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
  if (!hasSameBy(caller, storage)) {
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
