/**
 * Runs each example of every release, as the Git history has it, on the runtime of this tree. It also rolls those of the
 * last release to the examples of this tree in one step. The soak rolls those of 0.4.0 too, and those of 0.3.0, whose
 * instances cannot run beside a reference space.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { parse } from 'yaml';
import { RUNTIME_VERSION } from '../../../runtime/src/instance/runtime-version.ts';
import { runTonearm } from '../../support/clients/tonearm-command.ts';
import { extractPrograms, extractRuntime, hasCommit } from '../../support/released-runtime.ts';
import { onlyInSoak } from '../../support/soak.ts';
import { ExampleCluster } from './example-cluster.ts';
import { USES } from './example-uses.ts';
import { root } from './release.ts';

interface Spec {
  readonly config?: object;
  readonly replicaSets: readonly { readonly name: string; readonly roles: readonly string[] }[];
}

interface Release {
  readonly name: string;
  readonly commit: string;
}

const UPGRADES = readFileSync(path.join(root, 'docs/guides/upgrades.md'), 'utf8');
/** The releases, newest first. */
const RELEASES: readonly Release[] = Array.from(
  UPGRADES.matchAll(/^\| (\d+\.\d+\.\d+) \| (\w+) \|/gm),
  ([, name = '', commit = '']) => ({ name, commit }),
);
const ROLLED_IN_SOAK = ['0.4.0', '0.3.0'];

function specOf(tree: string, example: string): Spec {
  const text = readFileSync(path.join(tree, 'examples', example, 'cluster.yaml'), 'utf8');
  return (parse(text) as { spec: Spec }).spec;
}

/** Fails if applying this tree's manifest would take a role or a config section from a running copy. */
function assertManifestKeeps(old: Spec, current: Spec): void {
  const partsOf = ({ config = {}, replicaSets }: Spec): string[] => [
    ...Object.keys(config).map((section) => `the config section ${section}`),
    ...replicaSets.flatMap(({ name, roles }) => roles.map((role) => `the role ${role} of ${name}`)),
  ];
  assert.deepEqual(
    partsOf(old).filter((part) => !partsOf(current).includes(part)),
    [],
  );
}

function settingsOf(
  tree: string,
  example: string,
): { roles: readonly string[]; isConfigured: boolean; config: Record<string, unknown> } {
  const { replicaSets, config } = specOf(tree, example);
  return {
    roles: [...new Set(replicaSets.flatMap((set) => set.roles))],
    isConfigured: config !== undefined,
    config: config === undefined ? {} : { ...config, ...USES[example]!.config },
  };
}

async function run(tree: string, example: string): Promise<void> {
  const settings = settingsOf(tree, example);
  await using cluster = await ExampleCluster.start({
    tree,
    example,
    ...settings,
    runsRelease: false,
  });
  const instance = cluster.instances[0]!;
  assert.equal((await instance.status()).runtimeVersion, RUNTIME_VERSION);
  for (const count of [0, 1]) await USES[example]!.visit({ instance, count, ...settings });
}

async function roll(tree: string, example: string, isLast: boolean): Promise<void> {
  const [settings, use] = [settingsOf(tree, example), USES[example]!];
  await using cluster = await ExampleCluster.start({
    tree,
    example,
    ...settings,
    runsRelease: true,
  });
  const first = cluster.instances[0]!;
  if (isLast) {
    assertManifestKeeps(specOf(tree, example), specOf(root, example));
    const check = await runTonearm(first, [
      'check',
      path.join(root, 'examples', example),
      '--online',
    ]);
    assert.equal(check.exitCode, 0, check.output + check.problems);
  }
  let count = 0;
  const visitBoth = async (): Promise<void> => {
    for (const instance of cluster.instances)
      await use.visit({ instance, count: count++, ...settings });
  };
  await visitBoth();
  await cluster.upgradeFollower();
  await visitBoth();
  await cluster.switchOver();
  await visitBoth();
  assert.notEqual((await first.status()).runtimeVersion, RUNTIME_VERSION);
  await cluster.upgradeFollower();
  await visitBoth();
  assert.equal((await first.status()).runtimeVersion, RUNTIME_VERSION);
  await use.finish?.(first);
}

function describeExamples(release: Release): void {
  const { name, commit } = release;
  const skip = !hasCommit(commit) && `this clone lacks ${commit}: run git fetch --unshallow`;
  describe(`the examples of ${name}`, { skip }, () => {
    const folder = mkdtempSync(path.join(tmpdir(), 'tonearm-examples-'));
    after(() => rmSync(folder, { recursive: true, force: true }));
    const programs = extractPrograms(commit, path.join(folder, 'programs'), ['examples']);
    const examples = readdirSync(path.join(programs, 'examples'));
    for (const example of examples)
      it(`runs ${example} unchanged on the current runtime`, () => run(programs, example));

    const isLast = release === RELEASES[0];
    if (!isLast && !ROLLED_IN_SOAK.includes(name)) return;
    describe('in a rollout', isLast ? {} : onlyInSoak, () => {
      let tree = '';
      before(() => {
        tree = extractRuntime(commit, folder, ['examples']);
      });
      for (const example of examples)
        it(`rolls ${example} in one step`, () => roll(tree, example, isLast));
    });
  });
}

it('knows how to use every example', () => {
  assert.deepEqual(Object.keys(USES), readdirSync(path.join(root, 'examples')));
});

it('finds every release of the changelog in the table of releases', () => {
  const changelog = readFileSync(path.join(root, 'CHANGELOG.md'), 'utf8');
  assert.deepEqual(
    RELEASES.map(({ name }) => name),
    changelog.match(/(?<=^## )\d+\.\d+\.\d+$/gm),
  );
});

for (const release of RELEASES) describeExamples(release);
