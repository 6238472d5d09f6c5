import assert from 'node:assert/strict';
import { it } from 'node:test';
import { guardedName, storageName } from '../functions/core/messages.ts';
import { DELIVER, FORGET, LIST, PROGRESS } from '../jobs/core/messages.ts';
import { kindOf, nameOf } from './call-kinds.ts';

it('reads the kind and the name from what a router sends', () => {
  for (const kind of ['mutation', 'query', 'queryAll', 'step'])
    for (const fn of [storageName(kind, 'sell'), guardedName(storageName(kind, 'sell'))]) {
      const call = { role: 'game', fn };
      assert.deepEqual([kindOf(call), nameOf(call)], [kind, 'game.sell']);
    }
});

it('tells the functions of roles from those of the runtime', () => {
  const kinds = ['write', 'mutation', DELIVER, FORGET, LIST, PROGRESS].map((fn) =>
    kindOf({ role: 'game', fn }),
  );
  assert.deepEqual(kinds, ['rpc', 'rpc', 'runtime', 'receipts', 'receipts', 'receipts']);
  assert.equal(kindOf({ role: 'crud-storage', fn: 'write' }), 'crudWrite');
});
