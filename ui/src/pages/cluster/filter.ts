/**
 * Implements the search box of the Cluster page. An instance is shown if it matches every word of a filter such as
 * `storage is:leader !zone:a`, where `!` negates a word, and `*` stands for any characters.
 */
import type { InstanceFragment, ReplicaSetFragment } from '../../api/operations.ts';

type Values = (
  instance: InstanceFragment,
  set: ReplicaSetFragment,
) => readonly (string | null | undefined)[];

const labels: Values = (one) =>
  (one.labels ?? []).flatMap((label) =>
    label ? [label.name, `${label.name}=${label.value}`, `${label.name}:${label.value}`] : [],
  );

const FIELDS = new Map<string, Values>([
  ['alias', (one, set) => [one.alias, set.alias]],
  ['uri', (one) => [one.uri]],
  ['uuid', (one, set) => [one.uuid, set.uuid]],
  ['role', (_, set) => set.roles ?? []],
  ['zone', (one) => [one.zone]],
  ['version', (one) => [one.boxinfo?.general.version]],
  ['label', labels],
  ['labels', labels],
  ['status', (one) => [one.status, one.status === 'healthy' ? null : 'unhealthy']],
  [
    'is',
    (one, set) => [
      set.active_master.uuid === one.uuid ? 'leader' : 'follower',
      one.disabled ? 'disabled' : null,
    ],
  ],
]);

/** Whether the whole text matches a pattern in which `*` stands for any characters. */
function fitsPattern(text: string, pattern: string): boolean {
  const [first = '', ...middle] = pattern.split('*');
  const last = middle.pop();
  if (last === undefined) return text === first;
  if (!text.startsWith(first)) return false;
  let from = first.length;
  for (const part of middle) {
    const at = text.indexOf(part, from);
    if (at < 0) return false;
    from = at + part.length;
  }
  return text.slice(from).endsWith(last);
}

/**
 * Whether a plain search word matches the instance. A word matches a UUID only as a prefix of at least six characters,
 * because short words would match by accident.
 */
function matchesText(word: string, one: InstanceFragment, set: ReplicaSetFragment): boolean {
  const texts = [
    one.alias,
    one.uri,
    one.zone,
    set.alias,
    ...(set.roles ?? []),
    ...labels(one, set),
  ];
  const isUuid = word.length >= 6 && [one.uuid, set.uuid].some((uuid) => uuid.startsWith(word));
  return (
    isUuid ||
    one.status === word ||
    texts.some((text) => text && fitsPattern(text.toLowerCase(), `*${word}*`))
  );
}

function testOf(token: string): (one: InstanceFragment, set: ReplicaSetFragment) => boolean {
  if (token.startsWith('!')) {
    const test = testOf(token.slice(1));
    return (one, set) => token === '!' || !test(one, set);
  }
  const [, name = '', modifiers = '', wanted = ''] = /^(\w+)([!*]*:[!*]*)(.*)$/.exec(token) ?? [];
  const values = FIELDS.get(name);
  if (values === undefined) return (one, set) => matchesText(token, one, set);
  const fits = (value: string): boolean =>
    fitsPattern(value, modifiers.includes('*') ? `*${wanted}*` : wanted);
  return (one, set) =>
    wanted === '' ||
    values(one, set).some((value) => typeof value === 'string' && fits(value.toLowerCase())) !==
      modifiers.includes('!');
}

export interface Match {
  readonly set: ReplicaSetFragment;
  readonly instances: readonly InstanceFragment[];
}

export function filterSets(sets: readonly ReplicaSetFragment[], filter: string): readonly Match[] {
  const tests = (filter.toLowerCase().match(/\S+/g) ?? []).map(testOf);
  return sets.flatMap((set) => {
    const instances =
      tests.length === 0
        ? set.servers
        : set.servers.filter((one) => tests.every((test) => test(one, set)));
    return instances.length === 0 ? [] : [{ set, instances }];
  });
}
