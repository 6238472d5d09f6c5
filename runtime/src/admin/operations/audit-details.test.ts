import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import * as fc from 'fast-check';
import type { OperationName } from '../../contract/operations/table.ts';
import { auditedCalls } from './audit-details.ts';
import type { Origin } from './implementation.ts';

function detailsOf(name: OperationName, input: unknown): Readonly<Record<string, string>> {
  const given = { parameter: undefined, input };
  return auditedCalls({ name, origin: {} as Origin, given })[0]?.details ?? {};
}

const shown = (servers: unknown): string | undefined =>
  detailsOf('editTopology', { servers })['servers'];

/** Wraps `value` so that each read of a property is counted. */
function watched<T extends object>(value: T, counter: { reads: number }): T {
  return new Proxy(value, {
    get: (target, key): unknown => {
      counter.reads++;
      return Reflect.get(target, key);
    },
  });
}

describe('the details of an audited call', () => {
  it('are the start of the JSON of a field', async () => {
    const values = fc.array(fc.jsonValue({ depthSize: 'medium' }), {
      size: 'large',
      maxLength: 60,
    });
    await fc.assert(
      fc.property(values, (value) => {
        assert.equal(shown(value), JSON.stringify(value).slice(0, 300));
      }),
    );
  });

  it('read only the start of a long list, of a wide object and of a cycle', () => {
    const counter = { reads: 0 };
    const list = Array.from({ length: 20_000 }, (_, at) => at);
    const wide = Object.fromEntries(list.map((at) => [`key${at}`, at]));
    const cycle: unknown[] = [];
    cycle.push(watched(cycle, counter));
    assert.equal(shown([watched(list, counter)]), JSON.stringify([list]).slice(0, 300));
    assert.equal(shown(watched(wide, counter)), JSON.stringify(wide).slice(0, 300));
    assert.equal(shown(cycle), '['.repeat(300));
    assert.ok(counter.reads < 3000, `${counter.reads} properties were read`);
  });

  it('give the size of bytes, and never list them', () => {
    const bytes = Buffer.alloc(1000);
    assert.equal(shown([bytes]), '["1000 bytes"]');
    const body = new Proxy(bytes, { ownKeys: () => assert.fail('The body was listed.') });
    assert.deepEqual(detailsOf('crudInsertMany', body), {});
  });
});
