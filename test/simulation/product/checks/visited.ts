/** Visited: a job with `forEach` that starts with a fault ends, and visits each row once. A restore keeps all of it or none. */
import assert from 'node:assert/strict';
import { JOB_SPACE, type Job, jobId, jobOf } from '../../../../runtime/src/jobs/core/job-row.ts';
import { CLIENT_TIMEOUT_MS, untilPasses } from '../../../lifecycle/patience.ts';
import { CENSUS_JOB, type census as censusRole } from '../census-role.ts';
import type { Check, Run } from '../run.ts';
import { membersOf } from './truth.ts';

type Census = typeof censusRole;

interface Walk {
  readonly round: number;
  /** An enqueue without a reply, or one before a restore, may have left no job. A permitted loss can leave half of one. */
  promised: 'every row' | 'all or none' | 'nothing';
}

const HOUSES = 12;
const WALKS_PER_ROUND = 4;
const END_MS = 120_000;

export class Visited implements Check {
  readonly name = 'Visited';
  readonly #run: Run;
  readonly #walks: Walk[] = [];
  readonly #enqueues: Promise<void>[] = [];
  #round = 0;
  #isOpen = false;

  constructor(run: Run) {
    this.#run = run;
  }

  /** Stores the rows of a round, unless it has them. */
  async start(): Promise<void> {
    if (this.#isOpen || this.#run.active.length > 0) return;
    const round = ++this.#round;
    const census = (await this.#run.lifecycle.cluster.client()).role<Census>('census');
    const houses = Array.from({ length: HOUSES }, (_, at) => ({ house: `${round}-${at}`, round }));
    const results = await Promise.allSettled(houses.map((house) => census.settle(house)));
    this.#isOpen = results.every(({ status }) => status === 'fulfilled');
  }

  /** Enqueues a job. Call it as a fault or an edit starts. */
  rush(): void {
    const round = this.#round;
    const started = this.#walks.filter((walk) => walk.round === round).length;
    if (!this.#isOpen || started >= WALKS_PER_ROUND) return;
    const { cluster, workload } = this.#run.lifecycle;
    const walk: Walk = { round, promised: workload.mayLoseWrites ? 'nothing' : 'all or none' };
    const input = { round, walk: this.#walks.push(walk) - 1 };
    const enqueue = async (): Promise<void> => {
      await (await cluster.client()).job(CENSUS_JOB).enqueue(input as never);
      if (walk.promised !== 'nothing') walk.promised = 'every row';
    };
    this.#enqueues.push(enqueue().catch(() => undefined));
  }

  allowLoss(): void {
    for (const walk of this.#walks) walk.promised = 'nothing';
  }

  /** Call it before a step that replaces data, or stops the cluster. */
  async interrupt(step: string): Promise<void> {
    this.#isOpen = false;
    await Promise.all(this.#enqueues.splice(0));
    if (step === 'lose-set') this.allowLoss();
    for (const walk of step === 'restore' ? this.#walks : [])
      if (walk.promised === 'every row') walk.promised = 'all or none';
  }

  /** The jobs end before Atomic looks for locks. */
  async recover(): Promise<void> {
    await this.interrupt('');
    if (this.#run.lifecycle.workload.mayLoseWrites) this.allowLoss();
    if (this.#run.lifecycle.shape.isStalled) return;
    await untilPasses('the jobs with forEach to end', () => this.#requireEnded(), END_MS);
  }

  async verify(): Promise<void> {
    const { lifecycle, time } = this.#run;
    if (this.#walks.length === 0 || lifecycle.shape.isStalled) return;
    await this.recover();
    const census = (await lifecycle.cluster.client()).role<Census>('census');
    const residents = await census.residents(undefined, { timeoutMs: CLIENT_TIMEOUT_MS });
    for (const [number, { round, promised }] of this.#walks.entries()) {
      if (promised === 'nothing') continue;
      const visits = residents
        .filter((row) => row.round === round)
        .map((row) => row.visits.split(' ').filter((walk) => walk === String(number)).length);
      if (promised === 'all or none' && visits.every((count) => count === 0)) continue;
      const message = `Job ${number} has visited its rows ${visits.join(', ')} times.`;
      assert.deepEqual(visits, Array<number>(3 * HOUSES).fill(1), message);
      if (round === this.#round) time.count('jobs that visited each row once');
    }
  }

  /** The restore of one replica set makes its jobs dead, and a person then cancels them. */
  async #requireEnded(): Promise<void> {
    const leaders = membersOf(this.#run).filter(({ storage }) => storage.isWritable);
    const stored = leaders.flatMap(({ container, storage }): Job[] =>
      container.process.run(() =>
        storage.copies.store.look((reader) =>
          reader.space(JOB_SPACE) ? reader.select(JOB_SPACE, []).map(jobOf) : [],
        ),
      ),
    );
    const [job] = stored.filter(({ name }) => name === CENSUS_JOB);
    if (job === undefined) return;
    if (job.state === 'dead' && job.error?.includes('was restored to') === true)
      await (await this.#run.lifecycle.cluster.client()).job(CENSUS_JOB).cancel(jobId(job));
    assert.fail(`Job ${jobId(job)} is ${job.state}: ${job.error}`);
  }
}
