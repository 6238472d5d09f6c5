/** What all `--help` pages share: one format for choices and defaults, and the definitions of Tarantool's terms. */
import type { Argument, HelpConfiguration, Option } from 'commander';

const TERMS = {
  instance: 'one server process, which runs the database and your application',
  'replica set': 'instances that hold the same data; one of them, the leader, accepts writes',
  'in-sync member':
    "an instance that has all of its replica set's acknowledged writes, because each write waits for it",
  'failover priority': "the order in which a replica set's instances are chosen as its leader",
  role: 'a module of your application or of Tonearm, which is enabled per replica set',
  'user role': 'the permission level of a user or an API token: viewer, editor or admin',
  space: 'a table',
  bucket:
    'a numbered shard of all sharded tables; data moves between replica sets in whole buckets',
  storage: 'a replica set that holds sharded data',
  router: 'an instance that forwards each client request to the replica set that holds the data',
  weight:
    "a number that sets a replica set's share of the sharded data, relative to the other weights",
  vshard:
    'the layer that shards data across replica sets; the name comes from the Tarantool database',
  'vshard group':
    'replica sets that divide the same sharded tables among themselves; most clusters have one group',
  backlog: 'the events of a change stream that its consumer has not acknowledged yet',
  cookie: "the cluster's shared secret, which is also the password of the user admin",
  'state provider': 'the service that records which instances are leaders: etcd or a stateboard',
  stateboard: "Tonearm's own single-process substitute for etcd",
  WAL: 'the write-ahead log, in which an instance records every change to its data',
} as const;

type Term = keyof typeof TERMS;

export const ALL_TERMS = Object.keys(TERMS) as readonly Term[];

/** Returns a section of a help page that defines the given terms. */
export function explainTerms(...terms: readonly Term[]): string {
  const width = Math.max(...terms.map((term) => term.length));
  return `\nTerms:${terms.map((term) => `\n  ${term.padEnd(width)}  ${TERMS[term]}`).join('')}`;
}

/**
 * Formats the help text of each option and argument, so that it ends with its choices and `; default: …`. A default is
 * either declared to commander, or written in the description because the command computes it at run time. Both kinds
 * are printed the same way.
 */
export const HELP_FORMAT: HelpConfiguration = {
  optionDescription: describe,
  argumentDescription: describe,
};

function describe(input: Option | Argument): string {
  const [text = '', described] = input.description.split('; default: ');
  const declared: unknown = input.defaultValueDescription ?? input.defaultValue;
  const fallback: unknown = described ?? (declared === '.' ? 'the current directory' : declared);
  return [
    text,
    ...(input.argChoices === undefined ? [] : [`one of: ${input.argChoices.join(', ')}`]),
    ...(['string', 'number'].includes(typeof fallback) ? [`default: ${String(fallback)}`] : []),
  ].join('; ');
}
