/**
 * Predicts from two descriptions what `misreadInput` decides for the inputs that the sender accepts.
 *
 * `compatible` and `all-wait` are proofs. `some-wait` means that neither could be proved. The prediction assumes that a
 * caller sends no key that only the receiver knows, and that equal opaque descriptions mean the same.
 */
import { type InputDescription, type InputRules, isSameDescription } from './describe-input.ts';

export interface InputComparison {
  readonly verdict: 'same' | 'compatible' | 'some-wait' | 'all-wait' | 'unknown';
  /** The paths of the values concerned, such as `items[].discount`, or `input` for the whole input. */
  readonly fields: readonly string[];
}

/** How many of the sender's values the receiver misreads. With `rejected`, it accepts none of them. */
type Share = 'none' | 'unknown' | 'some' | 'all' | 'rejected';

interface Finding {
  readonly share: Share;
  readonly fields: readonly string[];
}

type Of<Type> = Extract<InputDescription, { readonly type: Type }>;

/** One of the alternatives that a description allows. `filled` is an omitted value for which there is a default. */
type Choice =
  | InputDescription
  | { readonly type: 'filled' }
  | { readonly type: 'value'; readonly value: string | number | boolean | null };

const FITS: Finding = { share: 'none', fields: [] };
const ANY: InputDescription = { type: 'any' };
const OMITTED: InputDescription = { type: 'undefined' };
const WORST_FIRST: readonly Share[] = ['rejected', 'all', 'some', 'unknown', 'none'];
const VERDICTS = {
  none: 'compatible',
  unknown: 'unknown',
  some: 'some-wait',
  all: 'all-wait',
  rejected: 'all-wait',
} as const;

export function compareInputs(
  sender: InputDescription,
  receiver: InputDescription,
): InputComparison {
  if (isSameDescription(sender, receiver)) return { verdict: 'same', fields: [] };
  const empty: InputDescription = { type: 'object', fields: {}, rest: { type: 'never' } };
  const read = receiver.type === 'none' ? [OMITTED, empty] : choicesOf(receiver);
  const { share, fields } = compareChoices(atRoot(choicesOf(sender)), atRoot(read), '');
  const names = fields.map((path) => path.replace(/^\./, '') || 'input');
  return { verdict: VERDICTS[share], fields: [...new Set(names)] };
}

/** An omitted input is sent as null, so the two cannot be told apart. */
function atRoot(choices: readonly Choice[]): Choice[] {
  const isFilled = choices.some(({ type }) => type === 'filled');
  return choices.map((choice) => {
    if (choice.type !== 'value' || choice.value !== null) return choice;
    return isFilled ? { type: 'filled' } : OMITTED;
  });
}

function choicesOf(description: InputDescription): Choice[] {
  const isChecked = (description.rules ?? description.min ?? description.max) !== undefined;
  const present = (inner: InputDescription): Choice[] =>
    choicesOf(inner).filter(({ type }) => type !== 'undefined' && type !== 'filled');
  if (isChecked) return [description];
  switch (description.type) {
    case 'none':
      return [OMITTED];
    case 'never':
      return [];
    case 'values':
      return description.values.map((value) => ({ type: 'value', value }));
    case 'union':
      return description.options.flatMap(choicesOf);
    case 'default':
      return [{ type: 'filled' }, ...present(description.of)];
    case 'optional': {
      const inner = choicesOf(description.of);
      return inner.some(({ type }) => type === 'filled') ? inner : [OMITTED, ...inner];
    }
    default:
      return [description];
  }
}

function compare(sender: InputDescription, receiver: InputDescription, path: string): Finding {
  if (isSameDescription(sender, receiver)) return FITS;
  return compareChoices(choicesOf(sender), choicesOf(receiver), path);
}

function compareChoices(sent: readonly Choice[], read: readonly Choice[], path: string): Finding {
  const findings = sent.map((choice) => firstReader(choice, read, path));
  const fields = findings.flatMap((finding) => finding.fields);
  const has = (...shares: Share[]): boolean => findings.some(({ share }) => shares.includes(share));
  if (!has('some', 'all', 'rejected'))
    return { share: has('unknown') ? 'unknown' : 'none', fields };
  if (has('none', 'some', 'unknown')) return { share: 'some', fields };
  return { share: has('all') ? 'all' : 'rejected', fields };
}

/** A union passes a value to its first option that accepts it, even if a later one would keep more of it. */
function firstReader(sent: Choice, read: readonly Choice[], path: string): Finding {
  const findings = read.map((choice) => compareChoice(sent, choice, path));
  const [first, ...others] = findings.filter(({ share }) => share !== 'rejected');
  if (first === undefined) {
    const inside = findings.filter(({ fields }) => !fields.includes(path));
    return inside.length === 1 ? (inside[0] as Finding) : found('rejected', path);
  }
  if (first.share === 'none' || others.length === 0) return first;
  const isFlat = !['object', 'array', 'record', 'opaque', 'any'].includes(sent.type);
  if (!isFlat) return { share: 'unknown', fields: first.fields };
  return others.some(({ share }) => share === 'none') ? FITS : first;
}

function compareChoice(sent: Choice, read: Choice, path: string): Finding {
  if (isSameDescription(sent, read)) return FITS;
  if (isOpaque(sent) || isOpaque(read)) return compareOpaque(sent, read, path);
  if (sent.type === 'filled') return found(read.type === 'any' ? 'all' : 'rejected', path);
  if (read.type === 'any') return comparedWithAny(sent, path);
  if (sent.type === 'any') return found('some', path);
  if (sent.type === 'undefined') return found(read.type === 'filled' ? 'none' : 'rejected', path);
  if (read.type === 'filled') return found('rejected', path);
  return compareTypes(sent, read, path);
}

function compareTypes(
  sent: Exclude<Choice, { type: 'filled' }>,
  read: Exclude<Choice, { type: 'filled' }>,
  path: string,
): Finding {
  if (sent.type === 'value') return found(shareOfValue(sent.value, read), path);
  if (read.type === 'value')
    return found(shareOfValue(read.value, sent) === 'rejected' ? 'rejected' : 'some', path);
  if (sent.type === read.type)
    return together([found(shareOfRules(sent, read), path), compareParts(sent, read, path)]);
  const areMaps = [sent, read].every(({ type }) => type === 'object' || type === 'record');
  return found(areMaps ? 'unknown' : 'rejected', path);
}

/** A refinement hides the alternatives of the schema that it is attached to. */
function isOpaque(choice: Choice): boolean {
  if (choice.type === 'any' || choice.type === 'undefined') return choice.rules !== undefined;
  return ['opaque', 'union', 'optional', 'default', 'values', 'never'].includes(choice.type);
}

/** A transform accepts what the schema before it accepts. */
function compareOpaque(sent: Choice, read: Choice, path: string): Finding {
  const [from, to] = [sent, read].map((choice) => {
    if (choice.type !== 'opaque' || choice.name !== 'pipe' || choice.rules) return undefined;
    const [first, second] = choice.parts;
    return second?.type === 'opaque' && second.name === 'transform' ? first : undefined;
  });
  return from === undefined || to === undefined ? found('unknown', path) : compare(from, to, path);
}

/** `any` keeps all that was given, but supplies none of the sender's defaults. */
function comparedWithAny(sent: Choice, path: string): Finding {
  return found(JSON.stringify(sent).includes('"type":"default"') ? 'some' : 'none', path);
}

function compareParts(sent: InputDescription, read: InputDescription, path: string): Finding {
  if (sent.type === 'object') return compareObjects(sent, read as Of<'object'>, path);
  if (!('of' in sent && 'of' in read)) return FITS;
  const keys = 'key' in sent && 'key' in read ? compareKeys(sent.key, read.key, path) : FITS;
  const items = compare(sent.of, read.of, `${path}[]`);
  return together([keys, (sent.min ?? 0) > 0 ? items : unlessEmpty(items)]);
}

/** A record whose keys are an enum may require all of them. */
function compareKeys(sent: InputDescription, read: InputDescription, path: string): Finding {
  if (read.type !== 'string' && !isSameDescription(sent, read)) return found('unknown', path);
  return unlessEmpty(compare(sent, read, path));
}

function unlessEmpty(finding: Finding): Finding {
  const isAll = finding.share === 'all' || finding.share === 'rejected';
  return isAll ? { ...finding, share: 'some' } : finding;
}

function compareObjects(sent: Of<'object'>, read: Of<'object'>, path: string): Finding {
  const fieldOf = ({ fields }: Of<'object'>, name: string): InputDescription | undefined =>
    Object.hasOwn(fields, name) ? fields[name] : undefined;
  const other = (rest: InputDescription): InputDescription => ({ type: 'optional', of: rest });
  const findings = Object.keys({ ...sent.fields, ...read.fields }).map((name) => {
    const from = fieldOf(sent, name) ?? other(sent.rest ?? { type: 'never' });
    const to = fieldOf(read, name) ?? (read.rest && other(read.rest));
    const at = `${path}.${name}`;
    return to === undefined ? stripped(from, at) : compareField(from, to, at);
  });
  return together([...findings, unlessEmpty(compareRests(sent, read, `${path}.*`))]);
}

/** A field of the type `any` is taken to be required, as zod's types say. */
function compareField(sent: InputDescription, read: InputDescription, path: string): Finding {
  const mayBeOmitted = choicesOf(sent).some(({ type }) => type === 'undefined');
  if (read.type === 'any' && mayBeOmitted) return found('some', path);
  const finding = compare(sent, read, path);
  // A receiver that lacks the default may still accept the object.
  const isFilled = choicesOf(sent).some(({ type }) => type === 'filled');
  return isFilled && finding.share === 'rejected' ? { ...finding, share: 'all' } : finding;
}

function compareRests(sent: Of<'object'>, read: Of<'object'>, path: string): Finding {
  if (read.rest !== undefined) return compare(sent.rest ?? ANY, read.rest, path);
  return sent.rest === undefined ? FITS : stripped(sent.rest, path);
}

function stripped(sent: InputDescription, path: string): Finding {
  const choices = choicesOf(sent);
  const present = choices.filter(({ type }) => type !== 'undefined');
  if (present.length === 0) return FITS;
  const isAlways = present.length === choices.length && !choices.some(isOpaque);
  return found(isAlways ? 'all' : 'some', path);
}

function shareOfValue(value: string | number | boolean | null, read: Choice): Share {
  if ((read.type !== 'string' && read.type !== 'number') || read.type !== typeof value)
    return 'rejected';
  const size = typeof value === 'string' ? value.length : (value as number);
  const rules = Number.isSafeInteger(value) ? ['int'] : [];
  const share = shareOfRules({ min: size, max: size, rules }, read);
  return share === 'some' ? 'unknown' : share;
}

function shareOfRules(sent: InputRules, read: InputRules): Share {
  const [from, to] = [sent, read].map(({ min = -Infinity, max = Infinity }) => ({ min, max })) as [
    Required<Pick<InputRules, 'min' | 'max'>>,
    Required<Pick<InputRules, 'min' | 'max'>>,
  ];
  const added = (read.rules ?? []).filter((rule) => !isImplied(rule, sent));
  // A check such as `trim` changes the value before it is measured.
  const isRewritten = [sent, read].some(({ rules }) => rules?.includes('overwrite'));
  if (isRewritten && !isSameDescription(sent.rules, read.rules)) return 'unknown';
  if (from.min > to.max || from.max < to.min) return 'rejected';
  if (from.min < to.min || from.max > to.max) return 'some';
  if (added.length === 0) return 'none';
  return added.includes('custom') ? 'unknown' : 'some';
}

function isImplied(rule: string, { min = -Infinity, max = Infinity, rules }: InputRules): boolean {
  if (rules?.includes(rule) === true) return true;
  const [sign, bound] = rule.split(' ');
  return (sign === '>' && min > Number(bound)) || (sign === '<' && max < Number(bound));
}

/** Combines the findings for the parts of one value, which is misread if any of its parts is. */
function together(findings: readonly Finding[]): Finding {
  const share = WORST_FIRST.find((worst) => findings.some((finding) => finding.share === worst));
  return { share: share ?? 'none', fields: findings.flatMap(({ fields }) => fields) };
}

function found(share: Share, path: string): Finding {
  return share === 'none' ? FITS : { share, fields: [path] };
}
