import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { atMost } from '../comparison.ts';
import { figureOf, renderFigures, selectRows } from './figures.ts';
import type { Row } from './row.ts';

const measure = () => assert.fail('Nothing is measured here.');
const get: Row = { name: 'fn-get', about: '', measure, baseline: { name: 'Tarantool', measure } };
const route: Row = { name: 'route-get', about: '', measure, baseline: 'fn-get' };
const list: Row = { name: 'route-list', about: '', measure, baseline: 'route-get' };

describe('the rows of a run', () => {
  it('include the baselines of those that were asked for, and their baselines', () => {
    assert.deepEqual(selectRows([get, route, list], ['fn-']), [get]);
    assert.deepEqual(selectRows([get, route, list], ['list']), [get, route, list]);
  });

  it('are refused if a text matches none', () => {
    assert.throws(() => selectRows([get], ['get', 'gte']), /--only: no row has "gte"/);
  });
});

describe('the figure of a row', () => {
  const ours = [{ client: 50, router: 12, storage: 8, sentBytes: 900 }];

  it('compares the storages with a peer, and all servers with another row', () => {
    assert.equal(figureOf(get, ours, [{ client: 1, storage: 2 }]).ratio, 4);
    assert.equal(figureOf(route, ours, [{ client: 1, router: 8, storage: 2 }]).ratio, 2);
  });

  it('shows the CPU time of every group, whatever it compares', () => {
    const row: Row = { ...list, compares: 'sentBytes', goal: atMost(800, 'ours') };
    assert.match(
      renderFigures([figureOf(row, ours, [{ sentBytes: 300 }])]),
      /^route-list +route-get +bytes sent +50 µs +12 µs +8.00 µs +900 B +300 B +3.00× +≤ 800 B +MISSED$/m,
    );
  });

  it('has no ratio and no verdict without its baseline', () => {
    const { ratio, isMet } = figureOf({ ...get, goal: atMost(2) }, ours, []);
    assert.deepEqual([ratio, isMet], [null, null]);
  });
});
