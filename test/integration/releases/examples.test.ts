/**
 * Rolls each example of the last release, as the Git history has it, to the example of this tree in one step. The soak
 * also starts from 0.3.0, whose instances cannot run beside a reference space.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { parse } from 'yaml';
import { RUNTIME_VERSION } from '../../../runtime/src/instance/runtime-version.ts';
import { runTonearm } from '../../support/clients/tonearm-command.ts';
import { extractRuntime, hasCommit } from '../../support/released-runtime.ts';
import { onlyInSoak } from '../../support/soak.ts';
import { ExampleCluster } from './example-cluster.ts';
import { USES } from './example-uses.ts';
import { root } from './release.ts';

interface Spec {
  readonly config?: object;
  readonly replicaSets: readonly { readonly name: string; readonly roles: readonly string[] }[];
}

const RELEASES = readFileSync(path.join(root, 'docs/guides/upgrades.md'), 'utf8');
const LAST = /^\| \d+\.\d+\.\d+ \| (\w+) \|/m.exec(RELEASES)![1]!;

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

async function roll(tree: string, example: string, isLast: boolean): Promise<void> {
  const [spec, use] = [specOf(tree, example), USES[example]!];
  const roles = [...new Set(spec.replicaSets.flatMap((set) => set.roles))];
  const isConfigured = spec.config !== undefined;
  const config = isConfigured ? { ...spec.config, ...use.config } : {};
  await using cluster = await ExampleCluster.start({ tree, example, roles, config });
  const first = cluster.instances[0]!;
  if (isLast) {
    assertManifestKeeps(spec, specOf(root, example));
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
      await use.visit({ instance, count: count++, roles, isConfigured });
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

function describeExamples(release: string, commit: string, options: object = {}): void {
  const skip = `this clone lacks ${commit}: run git fetch --unshallow`;
  describe(`the examples of ${release}`, hasCommit(commit) ? options : { skip }, () => {
    const folder = mkdtempSync(path.join(tmpdir(), 'tonearm-examples-'));
    let tree = '';
    before(() => {
      tree = extractRuntime(commit, folder, ['examples']);
    });
    after(() => rmSync(folder, { recursive: true, force: true }));

    const listed = execFileSync('git', ['ls-tree', '-d', '--name-only', `${commit}:examples`], {
      cwd: root,
    });
    for (const example of String(listed).trim().split('\n'))
      it(`rolls ${example} in one step`, () => roll(tree, example, commit === LAST));
  });
}

it('knows how to use every example', () => {
  assert.deepEqual(Object.keys(USES), readdirSync(path.join(root, 'examples')));
});

describeExamples('the last release', LAST);
describeExamples('0.3.0', '3262605d', onlyInSoak);
