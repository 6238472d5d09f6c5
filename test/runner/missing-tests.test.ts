import assert from 'node:assert/strict';
import { mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { SOAK_ONLY } from '../support/soak.ts';
import { failMissingTests } from './missing-tests.ts';
import type { FileResult } from './results.ts';
import { runJob } from './run-job.ts';

const SOURCES = {
  'a.mjs': `
    describe('a suite', () => it('passes', () => {}));
    it('is left to the soak', { skip: '${SOAK_ONLY}' }, () => {});
    describe('a soak', { skip: '${SOAK_ONLY}' }, () => it('is in a skipped suite', () => {}));
    it('skips itself', (test) => test.skip());
    it('is not written', { todo: true }, () => {});`,
  'b.mjs': "it('is in another file', () => {}); it('fails', () => { throw 1; });",
  'empty.mjs': '',
};
const files = Object.keys(SOURCES);

describe('a test that is named for a feature', () => {
  const root = realpathSync(mkdtempSync(path.join(tmpdir(), 'tonearm-runner-')));
  let results: readonly FileResult[];
  before(async () => {
    for (const [file, source] of Object.entries(SOURCES))
      writeFileSync(path.join(root, file), `import { describe, it } from 'node:test';${source}`);
    const limits = { limitMs: 60_000, testLimitMs: 60_000, spinLimitMs: 60_000 };
    ({ results } = await runJob({ files }, { root, isLive: false, ...limits }));
  });
  after(() => rmSync(root, { recursive: true }));

  const judge = (file: string, title: string) =>
    failMissingTests(files, results, { Backups: [file, title] });

  it('changes no result if it has passed or failed', () => {
    assert.deepEqual(judge('a.mjs', 'passes'), results);
    assert.deepEqual(judge('b.mjs', 'is in another file'), results);
    assert.deepEqual(judge('b.mjs', 'fails'), results);
  });

  it('changes no result of a job that does not have its file', () => {
    assert.deepEqual(judge('c.mjs', 'passes'), results);
  });

  for (const [file, title] of [
    ['a.mjs', 'was renamed'],
    ['a.mjs', 'is left to the soak'],
    ['a.mjs', 'is in a skipped suite'],
    ['a.mjs', 'skips itself'],
    ['a.mjs', 'is not written'],
    ['a.mjs', 'is in another file'],
    ['a.mjs', 'a suite'],
    ['empty.mjs', 'was the last of its file'],
  ] as const) {
    it(`fails its file if it did not run: ${title}`, () => {
      assert.deepEqual(judge(file, title).find((result) => result.file === file)?.failures, [
        `"${title}" did not run, but test/runner/feature-tests.ts names it for "Backups"`,
      ]);
    });
  }
});
