/** Checks that the workflows cover every step of `.ci/run`, and that nothing is published before they pass. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, describe, it } from 'node:test';
import { parse } from 'yaml';
import { STEPS } from '../runner/steps.ts';

interface Job {
  readonly uses?: string;
  readonly needs?: string | readonly string[];
  readonly strategy?: { readonly matrix: { readonly step?: readonly string[] } };
}

const root = path.resolve(import.meta.dirname, '../..');
const CHECK = 'npm run --silent check';
const TESTS = 'npm run --silent test:all --';

function jobsOf(workflow: string): Readonly<Record<string, Job>> {
  const text = readFileSync(path.join(root, '.github/workflows', workflow), 'utf8');
  return (parse(text) as { readonly jobs: Record<string, Job> }).jobs;
}

describe('.ci/run', () => {
  const folder = mkdtempSync(path.join(tmpdir(), 'tonearm-ci-'));
  after(() => rmSync(folder, { recursive: true }));
  const log = path.join(folder, 'log');
  // This fake npm only prints and logs its arguments. It fails for the script named in the environment variable FAILING.
  const npm = `#!/bin/sh\necho "npm $*" | tee -a ${log}\n[ "$3" != "$FAILING" ]\n`;
  writeFileSync(path.join(folder, 'npm'), npm, { mode: 0o755 });

  function run(steps: readonly string[], failing = 'none') {
    writeFileSync(log, '');
    const env = { PATH: `${folder}:/usr/bin:/bin`, FAILING: failing };
    const { status, stdout } = spawnSync(path.join(root, '.ci/run'), steps, { env });
    return { status, commands: [...(String(stdout).match(/^npm (?!.*--prepare).*/gm) ?? [])] };
  }

  it('runs only the steps that it is given, with all tiers in one queue', () => {
    const { status, commands } = run(['test:integration', 'check', 'test']);
    assert.equal(status, 0);
    assert.deepEqual(commands, [CHECK, `${TESTS} test integration`]);
    assert.deepEqual(run(['test']), { status: 0, commands: [`${TESTS} test`] });
    assert.equal(run([]).commands.at(-1), `${TESTS} ${STEPS.join(' ')}`);
  });

  it('prepares the tiers before the first test of a whole run, and never in a partial run', () => {
    const logged = (): readonly string[] => readFileSync(log, 'utf8').trim().split('\n');
    run([]);
    const early = logged().slice(0, logged().indexOf(`${TESTS} ${STEPS.join(' ')}`));
    assert.deepEqual(
      early.flatMap((line) => /test:(\w+) -- --prepare$/.exec(line)?.[1] ?? []).toSorted(),
      ['containers', 'integration', 'kubernetes'],
    );
    run(['check']);
    assert.deepEqual(logged(), [CHECK]);
  });

  it('runs nothing if a name is unknown', () => {
    for (const name of ['tests', ''])
      assert.deepEqual(run(['check', name]), { status: 2, commands: [] });
  });

  it('stops at the first failure', () => {
    assert.deepEqual(run([], 'check'), { status: 1, commands: [CHECK] });
    const { status, commands } = run(['local'], 'test:all');
    assert.deepEqual([status, commands], [1, [`${TESTS} local`]]);
  });

  it('runs every step with --keep-going, and still fails', () => {
    assert.deepEqual(run(['--keep-going'], 'check'), {
      status: 1,
      commands: [CHECK, `${TESTS} ${STEPS.join(' ')} --keep-going`],
    });
  });

  it('is divided among the jobs for pull requests, with each step in one of them', () => {
    const jobs = Object.values(jobsOf('tests.yaml'));
    const steps = jobs.flatMap(({ strategy }) => strategy?.matrix.step ?? []);
    const sharded = steps.flatMap((step) => run([step]).commands);
    const all = [CHECK, ...STEPS.map((step) => `${TESTS} ${step}`)];
    assert.deepEqual(sharded.toSorted(), all.toSorted());
  });
});

it('the release workflow publishes nothing before every tier has passed', () => {
  const jobs = jobsOf('release.yaml');
  const followsTests = (name: string): boolean =>
    jobs[name]?.uses === './.github/workflows/tests.yaml' ||
    [jobs[name]?.needs ?? []].flat().some(followsTests);
  assert.deepEqual(
    Object.keys(jobs).filter((name) => !followsTests(name)),
    ['verify'],
  );
});
