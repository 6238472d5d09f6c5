/**
 * In each round, one write or sync of the WAL fails under load, with EIO or ENOSPC. The disk reports free space
 * throughout, and the instance's reserve file does not help.
 *
 * The instance must exit, and log what an administrator should do. The rows of the failed call were never acknowledged,
 * so no acknowledged row may be missing after a restart. In a replica set, the other members must continue, and must
 * report why the failed instance is down.
 */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { SeededRandom } from '../../runtime/src/testing/seeded-random.ts';
import { SHORT_LEASE_SECONDS } from '../support/clusters/first-config.ts';
import type { LocalInstance } from '../support/clusters/local-instance.ts';
import { ReplicaSet } from '../support/clusters/replica-set.ts';
import { waitUntil } from '../support/wait-until.ts';
import { type CrashMode, OFTEN } from './crash-rounds.ts';
import { count, type RealReport, type RealRounds } from './kill-round.ts';
import { readLog } from './row-checker.ts';
import { RowWriters } from './row-writers.ts';

export interface DiskErrorOptions {
  readonly mode: CrashMode;
  readonly instances: number;
  /** Collects the resources to release when the soak ends. */
  readonly running: AsyncDisposableStack;
  /** Plants a bug that the rounds must find: disk errors are ignored. */
  readonly isHidden?: boolean;
}

interface Fault {
  readonly call: 'write' | 'sync';
  readonly code: 'EIO' | 'ENOSPC';
  readonly loses: boolean;
  readonly isHidden: boolean;
}

const FAILING = path.join(import.meta.dirname, 'fixtures/failing-disk-application.ts');
const WRITE_MS_MAX = 400;
/** How long the load continues after an ignored disk error (the planted bug), so that more writes are acknowledged. */
const HIDDEN_MS = 100;

export async function runDiskErrors(
  { mode, instances, running, isHidden = false }: DiskErrorOptions,
  rounds: RealRounds,
): Promise<RealReport> {
  const starting = ReplicaSet.start({
    instances,
    application: FAILING,
    role: 'soak.rows',
    ttlSeconds: SHORT_LEASE_SECONDS,
    environment: { ...OFTEN, TONEARM_WAL_MODE: mode },
  });
  const set = running.adopt(await starting, (started) => started.stop());
  const errors = new DiskErrors(set, { mode, isHidden }, rounds.random);
  for (let round = 0; rounds.goesOn(round); round++) {
    rounds.tell(`round ${round}: ${await errors.round()}`);
    if (errors.violations.length > 0) break;
  }
  return { violations: errors.violations, counts: errors.counts };
}

export class DiskErrors {
  readonly violations: string[] = [];
  readonly counts: Record<string, number> = {};
  readonly #set: ReplicaSet;
  readonly #kind: { readonly mode: CrashMode; readonly isHidden: boolean };
  readonly #random: SeededRandom;
  readonly #writers: RowWriters;

  constructor(
    set: ReplicaSet,
    kind: { readonly mode: CrashMode; readonly isHidden: boolean },
    random: SeededRandom,
  ) {
    this.#set = set;
    this.#kind = kind;
    this.#random = random;
    this.#writers = new RowWriters(set, random);
  }

  /** Plays one round and returns a summary of it. */
  async round(): Promise<string> {
    const fault = this.#fault();
    const leader = await this.#set.settled();
    const broken = this.#random.chance(0.6) ? leader : this.#random.pick(this.#set.instances);
    const load = await this.#writers.load(leader);
    await sleep(this.#random.integer(WRITE_MS_MAX));
    const saidBefore = broken.log().length;
    order(broken, fault);
    await this.#ends(broken, fault);
    if (!fault.isHidden) this.#checkEnd(broken, fault, broken.log().slice(saidBefore));
    const others = await this.#others(broken);
    if (broken === leader) await load.ended();
    broken.start();
    await this.#set.settled();
    await load.finish();
    const told = await this.#check();
    this.violations.push(...load.surprises);
    this.counts['acknowledged'] = (this.counts['acknowledged'] ?? 0) + load.acknowledgements;
    count(this.counts, `${fault.call} ${fault.code}`);
    if (broken === leader) count(this.counts, 'of the leader');
    count(this.counts, 'rounds');
    return `${fault.call} of ${broken.name} fails with ${fault.code}, ${others}${told}`;
  }

  /**
   * Picks a random disk fault. In WAL mode `fsync`, a failed sync also discards the unsynced data, as a kernel may do.
   * In mode `write` it does not, because that mode acknowledges unsynced rows and so cannot survive their loss.
   */
  #fault(): Fault {
    const call = this.#random.pick(['write', 'sync'] as const);
    const { mode, isHidden } = this.#kind;
    const code = this.#random.pick(['EIO', 'ENOSPC'] as const);
    return { call, code, loses: mode === 'fsync', isHidden };
  }

  async #ends(broken: LocalInstance, { isHidden }: Fault): Promise<void> {
    if (isHidden) {
      await sleep(HIDDEN_MS);
      await broken.killDataProcess();
    }
    await waitUntil(`${broken.name} ends`, () => !broken.isRunning, 60_000);
  }

  #checkEnd(broken: LocalInstance, { code }: Fault, said: string): void {
    if (broken.exitCode !== 1)
      this.violations.push(`${broken.name} has ended with ${broken.exitCode ?? 'a signal'}, not 1`);
    const advice =
      code === 'EIO' ? 'The disk has failed \\(EIO\\)' : 'The disk is full \\(ENOSPC\\)';
    if (!new RegExp(advice).test(said))
      this.violations.push(`${broken.name} does not say: ${advice}`);
    this.violations.push(...readLog(broken.workdir).violations);
  }

  /** Checks that the other members have a leader, and report why the broken instance is down. */
  async #others(broken: LocalInstance): Promise<string> {
    const others = this.#set.instances.filter((instance) => instance !== broken);
    if (others.length === 0) return '';
    const next = await this.#set.leader();
    for (const other of others) await this.#shows(other, broken.name);
    return `${next.name} leads, `;
  }

  async #shows(instance: LocalInstance, name: string): Promise<void> {
    const shows = async (): Promise<boolean> => {
      const { issues } = await instance.status();
      const about = issues.filter(({ message }) => message.startsWith(`${name} `));
      return about.some(({ topic }) => topic === 'peer-stopped');
    };
    await waitUntil(`${instance.name} shows that ${name} has stopped`, shows).catch(
      (error: unknown) => this.violations.push(String(error)),
    );
  }

  async #check(): Promise<string> {
    const { violations, told } = await this.#writers.check();
    this.violations.push(...violations);
    for (const instance of this.#set.instances) {
      const isOver = async (): Promise<boolean> => {
        const { issues } = await instance.status();
        return issues.every(({ topic }) => topic !== 'peer-stopped');
      };
      await waitUntil(`${instance.name} shows no more that one has stopped`, isOver).catch(
        (error: unknown) => this.violations.push(String(error)),
      );
    }
    return told;
  }
}

function order({ workdir }: LocalInstance, fault: Fault): void {
  writeFileSync(path.join(workdir, 'fault.json'), `${JSON.stringify(fault)}\n`);
}
