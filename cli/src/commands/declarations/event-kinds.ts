/**
 * The kinds of events, for the help of `tonearm events` and for rejecting a misspelt `--kind`. They repeat the
 * runtime's list, because loading the runtime would slow down the start of every command.
 */
import { InvalidArgumentError } from 'commander';
import { collectList } from '../../repeated-options.ts';

type Group = readonly [category: string, events: readonly string[], about: string];

export const EVENT_GROUPS: readonly Group[] = [
  [
    'admin',
    ['action', 'read', 'console'],
    'the audit log: changes, reads of rows, and console statements',
  ],
  ['auth', ['login', 'logout', 'login_failed'], 'logins; only admins see this category'],
  ['backup', ['finished', 'failed'], 'backups that have ended'],
  ['config', ['changed'], 'new versions of the cluster config'],
  [
    'instance',
    ['joined', 'expelled', 'disabled', 'enabled'],
    "changes to the cluster's membership",
  ],
  ['instance', ['down', 'crashed', 'restarted', 'failed'], 'the health of instances'],
  ['leader', ['changed', 'rows-dropped'], 'new leaders, and writes that they never got'],
  ['rebalance', ['started', 'finished'], 'moves of sharded data between replica sets'],
  ['repair', ['started', 'finished', 'stalled'], 'rebuilds of damaged copies'],
  ['repair', ['put-back', 'aside-deleted'], 'old copies that were put back or deleted'],
  ['repair', ['copies-differ', 'copies-agree'], 'comparisons of the members of a replica set'],
  ['repair', ['rows-in-doubt'], 'differences that ended without a verdict'],
  ['repair', ['file', 'file-restored', 'promises'], 'damaged files that were replaced or lost'],
  [
    'role',
    ['failed', 'recovered'],
    'application modules that fail to start or to apply the config',
  ],
  ['rollout', ['started', 'finished', 'rolled_back'], 'rolling updates on Kubernetes'],
  ['vshard', ['bootstrapped'], 'the first setup of sharding'],
];

/** Every category and every full kind. */
export const EVENT_KINDS: readonly string[] = EVENT_GROUPS.flatMap(([category, events]) => [
  category,
  ...events.map((event) => `${category}.${event}`),
]);

export function collectKinds(text: string, earlier?: readonly string[]): readonly string[] {
  const kinds = collectList(text, earlier);
  const unknown = kinds.find((kind) => !EVENT_KINDS.includes(kind));
  if (unknown === undefined) return kinds;
  const related = EVENT_KINDS.filter((kind) => kind.startsWith(`${unknown.split('.')[0]}.`));
  const choices = related.length > 0 ? related : EVENT_KINDS.filter((kind) => !kind.includes('.'));
  throw new InvalidArgumentError(
    `"${unknown}" is not a kind of event. Choose from ${[...new Set(choices)].join(', ')}.`,
  );
}
