/** Checks that the product decides by codes and fields, and not by the text of messages. */
import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { describe, it } from 'node:test';
import { ISSUE_CODES, ROLE_ISSUE_CODES } from '../../runtime/src/contract/issues/issue-codes.ts';

const root = path.resolve(import.meta.dirname, '../..');

function read(file: string): string {
  return readFileSync(path.join(root, file), 'utf8');
}

const MATCHES_TEXT =
  /\b\w*[mM]essage\b\)?\??\.(includes|startsWith|endsWith|match|matchAll|search)\(|\.(test|exec)\([^;&|\n]*[mM]essage\b|\.message [!=]== '\w+ /;

/** The files that may read the text of a message, by the reason why no code or field can replace that. */
const READERS: Readonly<Record<string, readonly string[]>> = {
  'Older releases send only text.': [
    'cli/src/commands/jobs/jobs.ts',
    'cli/src/transfer/remote-space.ts',
  ],
  "crud's format has only a code and a message for a row.": [
    'runtime/src/roles/api/declared-errors.ts',
  ],
  'An instance of 0.6.0 would reject a GraphQL query with another field.': [
    'ui/src/pages/cluster/health.ts',
    'ui/src/pages/config/yaml-problems.ts',
  ],
  'A Kubernetes condition has no other field.': [
    'cli/src/progress/cluster-stage.ts',
    'operator/src/core/status/commands.ts',
  ],
  'It is the text itself that must not reveal a name.': [
    'runtime/src/server/http/browser/hide-internals.ts',
  ],
  'An outside program reports it only as text.': [
    'cli/src/deploy/observe.ts',
    'cli/src/transfer/tarantool/source-cluster.ts',
    'operator/src/core/kubernetes-messages.ts',
    'runtime/src/admin/console/compile-statement.ts',
    'runtime/src/browser/unsent.ts',
    'runtime/src/foundation/guards/budget.ts',
    'runtime/src/foundation/guards/watch-words.ts',
    'runtime/src/schema/spaces/rehearse-migrations.ts',
    'runtime/src/state-provider/adapters/etcd/etcd-errors.ts',
  ],
  'It looks for a name or another message, in order to show the text once and in the right place.':
    [
      'cli/src/hosts/replicasets-setup.ts',
      'cli/src/kubectl/replace.ts',
      'cli/src/transfer/formats/csv-layout.ts',
      'operator/src/core/status/build-cluster-status.ts',
      'runtime/src/backup/verify.ts',
      'ui/src/pages/cluster/cluster-page.tsx',
      'ui/src/pages/cluster/messages.ts',
    ],
};

describe('the text of messages', () => {
  it('is matched only where no code or field exists', () => {
    const readers = globSync('{runtime,operator,cli,ui}/src/**/*.{ts,tsx}', { cwd: root })
      .filter((file) => !/\.test\.tsx?$|\/(testing|test-doubles|tests)\//.test(file))
      .filter((file) => MATCHES_TEXT.test(read(file)));
    assert.deepEqual(readers.toSorted(), Object.values(READERS).flat().toSorted());
  });
});

describe('the catalogue of issues', () => {
  it('has each code once', () => {
    const codes = [...Object.values(ISSUE_CODES).flat(), ...ROLE_ISSUE_CODES];
    assert.equal(new Set(codes).size, codes.length);
  });

  it('is in the reference, with each code on the line of its topic', () => {
    const rows = read('docs/reference/issues.md').split('\n');
    const isListed = (...names: readonly string[]): boolean =>
      rows.some((row) => names.every((name) => row.includes(`\`${name}\``)));
    const missing = Object.entries(ISSUE_CODES).flatMap(([topic, codes]) =>
      codes.filter((code) => !isListed(topic, code)),
    );
    assert.deepEqual([...missing, ...ROLE_ISSUE_CODES.filter((code) => !isListed(code))], []);
  });
});
