/**
 * Compares this tree with release 0.1.0 by CPU time per request, which varies less than throughput on a busy machine.
 */
import { existsSync, mkdirSync, symlinkSync } from 'node:fs';
import path from 'node:path';
import { freePorts } from '../../runtime/src/testing/free-ports.ts';
import { extractRelease, releasedCommit } from '../kubernetes/images/release.ts';
import { rowsMaxOf } from './build-target.ts';
import { buildComparison, type SuiteResult } from './comparison.ts';
import { Router } from './router.ts';
import type { Session } from './session.ts';
import { orderOfRound } from './statistics.ts';
import { atMost } from './storage/storage-plan.ts';
import { Tonearm } from './targets/tonearm.ts';

type Measure = () => Promise<number>;

const root = path.resolve(import.meta.dirname, '../..');
const LOAD = { connections: 16, depth: 16 };

export async function runRelease(session: Session): Promise<SuiteResult> {
  await using running = new AsyncDisposableStack();
  const ours = await startTree(session, root, running);
  const theirs = await startTree(session, await prepareRelease(), running);
  const comparisons = [];
  for (const [name, measure] of ours) {
    const sides = [measure, theirs.get(name) ?? []]
      .flat()
      .map((take) => ({ take, figures: [] as number[] }));
    for (let round = 0; round < session.options.rounds; round++) {
      for (const { take, figures } of orderOfRound(sides, round)) figures.push(await take());
      session.say(`${name}, round ${round + 1}`);
    }
    comparisons.push(
      buildComparison({
        id: `release ${name}`,
        title: `CPU of a million: ${name}`,
        against: releasedCommit,
        unit: 'cpu-seconds',
        goal: atMost(1.05),
        ours: sides[0]?.figures ?? [],
        theirs: sides[1]?.figures ?? [],
      }),
    );
  }
  return { comparisons, samples: undefined };
}

/**
 * Extracts the old release inside this checkout, and returns its folder. From there, Node finds the libraries that are
 * installed in the checkout. A symlink makes `@tonearm/runtime` resolve to the old runtime instead of the current one.
 */
async function prepareRelease(): Promise<string> {
  const tree = await extractRelease(path.join(root, '.tools', `release-${releasedCommit}`));
  const link = path.join(tree, 'node_modules/@tonearm/runtime');
  mkdirSync(path.dirname(link), { recursive: true });
  if (!existsSync(link)) symlinkSync('../../runtime', link);
  return tree;
}

/**
 * Starts a single instance, and a router with one storage, from the source tree `tree`. Reads are measured before
 * writes, so that every read measurement sees the same rows.
 */
async function startTree(
  session: Session,
  tree: string,
  running: AsyncDisposableStack,
): Promise<ReadonlyMap<string, Measure>> {
  const { rows, seconds } = session.options;
  const subject = await session.open(
    new Tonearm({
      name: tree === root ? 'Tonearm' : releasedCommit,
      ports: await freePorts(2),
      folder: session.newFolder(),
      logMode: 'write',
      rowsMax: rowsMaxOf(session),
      application: path.join(tree, 'test/bench/targets/application.ts'),
    }),
  );
  if (subject === undefined) throw new Error(`the instance of ${tree} did not start`);
  await subject.load(rows);
  const application = path.join(tree, 'examples/employees/main.ts');
  const router = await Router.start(session, running, { application });
  const direct = (['get', 'select', 'insert'] as const).map((operation): [string, Measure] => [
    operation,
    async () => (await subject.measure({ operation, ...LOAD }, seconds)).cpuSecondsPerMillion,
  ]);
  const routed = (['get', 'insert'] as const).map((kind): [string, Measure] => [
    `crud.${kind}`,
    async () => (await router.measureCrud({ kind, ...LOAD })).cpuSecondsPerMillion,
  ]);
  return new Map([...direct, ...routed]);
}
