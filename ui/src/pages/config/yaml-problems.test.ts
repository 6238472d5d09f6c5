import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Schema } from '@cfworker/json-schema';
import { suggest } from './yaml-completions.ts';
import { findProblems, pathIn, problemOf } from './yaml-problems.ts';

const schema: Schema = {
  type: 'object',
  additionalProperties: false,
  properties: {
    'a/é b': { type: 'boolean' },
    export: {
      type: 'array',
      items: {
        type: 'object',
        required: ['path'],
        additionalProperties: false,
        properties: { path: { type: 'string' }, format: { enum: ['json', 'health'] } },
      },
    },
  },
};

describe('problems of a config file', () => {
  const linesOf = (text: string): number[] => findProblems(text, [schema]).map(({ line }) => line);

  it('finds none in a valid or empty file', () => {
    assert.deepEqual([linesOf('export:\n- path: /a\n'), linesOf('# nothing\n')], [[], []]);
  });

  it('reports each once, at its line', () => {
    assert.deepEqual(
      linesOf('export:\n  - path: 1\n  - format: json\n  - path: /a\n    fromat: json\na/é b: 3\n'),
      [2, 3, 5, 6],
    );
    assert.deepEqual(linesOf('\uFEFF# a\r\n\r\nunknown: 1\r\n'), [3]);
    assert.deepEqual(linesOf('export: []\nexport: []\n'), [2]);
  });

  it("places the cluster's error by its field", () => {
    const path = pathIn('app.roles.x.yml', 'sections.app.roles.x.export[1].path') ?? [];
    assert.equal(problemOf('export:\n- path: a\n- format: json\n  path: b\n', 'no', path).line, 4);
    assert.equal(pathIn('app.yml', 'sections.apple'), undefined);
  });
});

describe('completion in a config file', () => {
  for (const [before, expected] of [
    ['ex', ['a/é b', 'export']],
    ['export:\n  - ', ['path', 'format']],
    ['export:\n- path: /a\n\n  # why\n  f', ['path', 'format']],
    ['export:\n- path: /a\n- path: /b\n  format: ', ['json', 'health']],
    ['export:\n  - path: /a\na/é b: t', ['true', 'false']],
    ['other:\n  ', []],
  ] as const) {
    it(`continues ${JSON.stringify(before)}`, () => {
      assert.deepEqual(
        suggest(before, [schema]).map(({ label }) => label),
        expected,
      );
    });
  }
});
