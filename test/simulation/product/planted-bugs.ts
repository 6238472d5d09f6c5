/** Lists the planted bugs of the scenario `product`. CI looks for the first bug of each prefix. */

import type { Scenario } from '../scenario.ts';
import type { bugs } from './bug-ports.ts';
import { productScenario } from './product-scenario.ts';

/** A power cut that takes acknowledged writes may also show in the books, or in the WAL positions. */
const LOST_POWER = /Safe: |Consistent: |Atomic: |acknowledged writes are lost/;

const FINDINGS: Readonly<Record<keyof typeof bugs, RegExp>> = {
  'durable: a leader acknowledges before its own sync': LOST_POWER,
  'synced: a follower acknowledges before its sync': LOST_POWER,
  'safe: a leader does not wait for its followers':
    /(Safe|Consistent): .*(differs from the ledger|wrong sum|A read at|not linearizable|A repeat changed|A watcher of)/,
  'safe: a repeated mutation does not find its receipt':
    /wrong sum|A repeat changed|differs from the ledger|not linearizable/,
  'consistent: a repeated idempotency key runs again': /Consistent: A repeat changed list/,
  'consistent: an unanswered mutation reports no effect':
    /(Safe|Consistent): .*(differs from the ledger|the effect "none"|not linearizable)/,
  'unattended: a dead process keeps its data directory locked': /Unattended: .*does not recover/,
  'truthful: the operator misses what instances report':
    /Truthful: .*Degraded is not True, but etcd is down/,
  'truthful: the operator never forgets an issue':
    /Truthful: .*Degraded is True, but nothing is wrong/,
  'bounded: a former leader never trims its WAL': /Bounded: WAL files of/,
  'bounded: old snapshots are not removed': /Bounded: Snapshots of/,
  'failover: a lost lock renewal leaves the leases unwatched': /Unattended: The failover of/,
  'atomic: a step always waits for a lock': /Atomic: .*wait for each other/,
  'atomic: a rerun reuses results without comparing the calls': /Atomic: .*Money is not conserved/,
  'atomic: a keyed query reads past held writes': /Atomic: .*not serializable: .*look/,
  'atomic: a queryAll reads without marks': /Atomic: A queryAll/,
  'atomic: a queryAll does not notice commits': /Atomic: A queryAll/,
  'atomic: a restore ignores causes': /Atomic: A restore to .*(Money|A name|not serializable)/,
  'atomic: a decision expires': /Atomic: .*(Money|A name|not serializable)/,
};

/** The first seed misses these bugs. Each was found by this one. */
const FOUND_BY: Readonly<Partial<Record<keyof typeof bugs, number>>> = {
  'durable: a leader acknowledges before its own sync': 2,
  'safe: a leader does not wait for its followers': 5,
  'atomic: a rerun reuses results without comparing the calls': 5,
  'atomic: a keyed query reads past held writes': 14,
  'atomic: a restore ignores causes': 14,
  'atomic: a decision expires': 18,
};

export const productBugs: readonly {
  name: string;
  from: number;
  finding: RegExp;
  scenario: Scenario;
}[] = Object.entries(FINDINGS).map(([name, finding]) => ({
  name: `product ${name}`,
  from: FOUND_BY[name as keyof typeof bugs] ?? 1,
  finding,
  scenario: productScenario(
    async () => (await import('./bug-ports.ts')).bugs[name as keyof typeof bugs],
  ),
}));
