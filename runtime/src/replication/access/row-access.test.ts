import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ClusterError } from '../../foundation/errors.ts';
import { StorageRowAccess, type StorageRowAccessOptions } from './row-access.ts';

describe('StorageRowAccess', () => {
  it('commits a write whose lease expired just after it was checked, and rejects the next', () => {
    let checks = 0;
    const access = new StorageRowAccess({
      store: {
        usableEngine: () => undefined,
        committed: (_rows: number, _spaces: unknown, term: number) => term,
      },
      leadership: { current: () => ({ kind: 'none' }) },
      clock: { monotonicMs: () => 0 },
      requireWritable: () => {
        if (++checks > 1) throw new ClusterError('NO_LEADER');
        return { term: 7 };
      },
    } as unknown as StorageRowAccessOptions);
    access.writable();
    assert.equal(access.committed(1, []), 7);
    assert.throws(() => access.writable(), { code: 'NO_LEADER' });
  });
});
