/**
 * Measures how long a developer waits in a new project that uses the compiled packages. The baseline is an empty Node
 * program in the same run. Run it with `npm run bench -- develop [--rounds=N]`.
 */
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { TonearmUp } from '../../support/clusters/tonearm-up.ts';
import { createInstalledProject } from '../../support/projects/new-project.ts';
import { despite, UNREACHABLE, waitUntil } from '../../support/wait-until.ts';
import type { BenchOptions } from '../arguments.ts';
import { median } from '../statistics.ts';

/** The number of process starts that each round times. A single start is too short and noisy to measure alone. */
const STARTS_IN_A_ROUND = 5;
const POLL_MS = 10;

const START_CLUSTER = `
import { startCluster } from '@tonearm/runtime/testing';
const began = performance.now();
await using cluster = await startCluster({
  main: 'main.ts',
  replicaSets: [
    { name: 'router', roles: ['app.roles.api'] },
    { name: 'storage', roles: ['app.roles.storage'], instances: 2 },
  ],
});
console.log(performance.now() - began);`;

export interface Wait {
  readonly name: string;
  readonly medianMs: number;
  readonly ratio: number;
  readonly samplesMs: readonly number[];
}

export async function runDevelop({ rounds }: BenchOptions): Promise<readonly Wait[]> {
  const up = new TonearmUp([process.execPath, 'node_modules/.bin/tonearm']);
  const cwd = up.folder;
  try {
    const tonearm = await createInstalledProject(cwd);
    const node = (...args: readonly string[]): string =>
      execFileSync(process.execPath, args, { cwd, encoding: 'utf8' });
    const timed = (...args: readonly string[]): number => {
      const began = performance.now();
      node(...args);
      return performance.now() - began;
    };
    writeFileSync(path.join(cwd, 'empty.cjs'), '');
    writeFileSync(path.join(cwd, 'start-cluster.js'), START_CLUSTER);
    const starts = Array.from({ length: rounds * STARTS_IN_A_ROUND }, () => ({
      empty: timed('empty.cjs'),
      help: timed(tonearm, '--help'),
    }));
    // One extra cluster is started, because the first start only fills the compile cache.
    const clusters = Array.from({ length: rounds + 1 }, () => Number(node('start-cluster.js')));
    const empty = starts.map((one) => one.empty);
    return Object.entries({
      'an empty Node program': empty,
      'tonearm --help': starts.map(({ help }) => help),
      'startCluster, three instances': clusters.slice(1),
      'save to new response, six instances': await measureSaves(up, rounds),
    }).map(([name, samplesMs]) => {
      const medianMs = median(samplesMs);
      return { name, medianMs, ratio: medianMs / median(empty), samplesMs };
    });
  } finally {
    await up.stop();
    up.remove();
  }
}

async function measureSaves(up: TonearmUp, rounds: number): Promise<readonly number[]> {
  const file = path.join(up.folder, 'roles/api.ts');
  const source = readFileSync(file, 'utf8');
  up.start('--watch');
  const url = `${await up.address('-router')}/hello`;
  const samples: number[] = [];
  for (let round = 1; round <= rounds; round++) {
    const began = performance.now();
    writeFileSync(file, source.replace('Hello', `Round ${round}`));
    const isNew = async (): Promise<boolean> =>
      (await (await fetch(url)).text()).startsWith(`Round ${round} `);
    await waitUntil('the new response', despite([UNREACHABLE], isNew), undefined, POLL_MS);
    samples.push(performance.now() - began);
    await up.wait('all instances', () => up.output.match(/Reloaded/g)?.length === round);
  }
  return samples;
}

export function renderWaits(waits: readonly Wait[]): string {
  const lines = waits.map(({ name, medianMs, ratio, samplesMs }) => {
    const range = `${Math.min(...samplesMs).toFixed(0)}–${Math.max(...samplesMs).toFixed(0)} ms`;
    return `${name.padEnd(38)}${medianMs.toFixed(0).padStart(6)} ms${ratio.toFixed(1).padStart(7)}x   ${range}\n`;
  });
  return lines.join('');
}
