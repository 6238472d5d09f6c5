/**
 * A script holds the random choices that a simulation run makes in advance: the cluster's size, its clients, and each
 * fault with its time. It is generated from a seed, and can be shrunk and replayed with the same seed.
 *
 * During the run, each machine, client and fault has its own random number generator, so removing one fault from the
 * script does not change the random choices of the rest.
 */

import type { NetworkFaults } from '../../../runtime/src/test-doubles/simulated/simulated-peers.ts';
import { SeededRandom } from '../../../runtime/src/testing/seeded-random.ts';

export interface FaultEvent {
  readonly atMs: number;
  readonly kind: string;
  /** A machine name such as `a1`, the first machine of the first replica set. */
  readonly machine: string;
  /**
   * If true, the fault hits a current leader instead of `machine`, provided that there is one. The script that is
   * recorded after a run names the machine that was actually hit.
   */
  readonly wantsLeader: boolean;
  readonly forMs: number;
  /** Seeds the fault's own random choices. */
  readonly salt: number;
}

export interface ClusterScript {
  /** The number of instances in each replica set. */
  readonly sets: readonly number[];
  readonly log: 'write' | 'fsync';
  /** Whether the spaces of the linearizability workload are synchronous, so that their writes need a majority. */
  readonly spaces: 'sync' | 'plain';
  /** The number of clients for each workload name. A workload that is not listed has none. */
  readonly clients: Readonly<Record<string, number>>;
  readonly network: NetworkFaults;
  readonly faultsMs: number;
  readonly events: readonly FaultEvent[];
}

/** Derives an independent random stream for one purpose from a seed. */
export function stream(seed: number, purpose: string): SeededRandom {
  let hash = 0x811c9dc5 ^ seed;
  for (const character of purpose) {
    hash = Math.imul(hash ^ (character.codePointAt(0) ?? 0), 0x01000193);
  }
  // The hash is mixed again, so that consecutive seeds do not produce similar streams.
  return new SeededRandom(Math.imul(hash ^ (hash >>> 15), 0x2c1b3c6d) ^ seed);
}

/** Serializes a script as one line, which `readScript` parses. */
export function writeScript(script: ClusterScript): string {
  const { sets, log, spaces, clients, network, faultsMs, events } = script;
  const { latencyMinMs, latencyMaxMs, lossBefore, lossAfter, duplicate } = network;
  const settings = [
    `sets=${sets.join(',')}`,
    ...[`log=${log}`, `spaces=${spaces}`],
    `clients=${Object.entries(clients)
      .map(([name, count]) => `${name}:${count}`)
      .join(',')}`,
    `network=${[latencyMinMs, latencyMaxMs, lossBefore, lossAfter, duplicate].join(',')}`,
    `for=${faultsMs}`,
  ];
  const faults = events.map(
    ({ atMs, kind, machine, wantsLeader, forMs, salt }) =>
      `${atMs} ${kind} ${wantsLeader ? '*' : ''}${machine} ${forMs} ${salt}`,
  );
  return [settings.join(' '), ...faults].join('; ');
}

export function readScript(text: string): ClusterScript {
  const [first = '', ...faults] = text.split(';').map((part) => part.trim());
  const settings = new Map(
    first.split(' ').map((setting) => {
      const [name = '', value = ''] = setting.split('=');
      return [name, value] as const;
    }),
  );
  const list = (name: string): readonly string[] => {
    const value = settings.get(name);
    if (value === undefined) throw new Error(`The script has no "${name}=".`);
    return value === '' ? [] : value.split(',');
  };
  const [latencyMinMs = 1, latencyMaxMs = 3, lossBefore = 0, lossAfter = 0, duplicate = 0] =
    list('network').map(Number);
  return {
    sets: list('sets').map(Number),
    log: list('log')[0] === 'fsync' ? 'fsync' : 'write',
    spaces: list('spaces')[0] === 'plain' ? 'plain' : 'sync',
    clients: Object.fromEntries(
      list('clients').map((one) => {
        const [name = '', count] = one.split(':');
        return [name, Number(count)];
      }),
    ),
    network: { latencyMinMs, latencyMaxMs, lossBefore, lossAfter, duplicate },
    faultsMs: Number(list('for')[0]),
    events: faults.map(readEvent),
  };
}

function readEvent(text: string): FaultEvent {
  const [at, kind = '', machine = '', forMs, salt] = text.split(' ');
  const event = {
    atMs: Number(at),
    kind,
    machine: machine.replace('*', ''),
    wantsLeader: machine.startsWith('*'),
    forMs: Number(forMs),
    salt: Number(salt),
  };
  if (Number.isNaN(event.atMs + event.forMs + event.salt)) {
    throw new Error(`A fault is "AT KIND MACHINE FOR SALT", not "${text}".`);
  }
  return event;
}
