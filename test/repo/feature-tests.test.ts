/** Checks the list of each feature's test without running those. The runner checks that they pass. */
import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { describe, it } from 'node:test';
import { FEATURE_TESTS } from '../runner/feature-tests.ts';
import { filesOf, isSoakFile, tiers } from '../runner/tiers.ts';

const root = path.resolve(import.meta.dirname, '../..');
const named = Object.entries(FEATURE_TESTS);

/** Returns the source of a test file and of the modules that it imports by a relative path. */
function sourcesOf(file: string): readonly string[] {
  const source = readFileSync(path.join(root, file), 'utf8');
  const imported = [...source.matchAll(/^(?:import|}).* '(\..*\.ts)';$/gm)]
    .map(([, module]) => path.join(root, path.dirname(file), module!))
    .filter((module) => existsSync(module));
  return [source, ...imported.map((module) => readFileSync(module, 'utf8'))];
}

describe("the list of each feature's test", () => {
  it('names only files that CI runs, and none of the simulator', () => {
    const inCi = Object.values(tiers)
      .flatMap((tier) => filesOf(tier, root))
      .filter((file) => !isSoakFile(file) && !file.startsWith('test/simulation/'));
    assert.deepEqual(
      named.filter(([, [file]]) => !inCi.includes(file)),
      [],
    );
  });

  it('names only titles that those files have', () => {
    assert.deepEqual(
      named.filter(([, [file, title]]) => !sourcesOf(file).some((one) => one.includes(title))),
      [],
    );
  });
});
