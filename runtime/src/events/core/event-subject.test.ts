import assert from 'node:assert/strict';
import { it } from 'node:test';
import type { ClusterEvent } from '../../contract/admin/events.ts';
import { type Subject, subjectMatcher } from './event-subject.ts';
import { targetOf } from './event-target.ts';

const UUID = '0a0a0a0a-0000-4000-8000-000000000001';
const nameOf = (uuid: string): string | undefined => (uuid === UUID ? 'storage-1' : undefined);

function entry(details: ClusterEvent['details'], kind = 'admin.action'): ClusterEvent {
  const stamp = { id: '1', time: '2027-01-01T00:00:00.000Z', instance: 'router' };
  return { ...stamp, kind, level: 'info', actor: 'alice', message: 'It happened', details };
}

const matches = (subject: Subject, details: ClusterEvent['details']): boolean =>
  subjectMatcher(subject, nameOf)(entry(details));

it('matches whole names of spaces and functions', () => {
  assert.ok(matches({ space: 'order' }, { spaces: '["cart","order"]' }));
  assert.ok(!matches({ space: 'order' }, { space: 'orders', spaces: '["order_item"]' }));
  for (const name of ['app.shop.pay', 'app.shop/pay', 'shop.pay', 'pay'])
    assert.ok(matches({ function: name }, { function: 'app.shop.pay' }), name);
  assert.ok(!matches({ function: 'pay' }, { function: 'app.shop.repay' }));
  assert.ok(!matches({ function: 'pay', space: 'order' }, { function: 'app.shop.pay' }));
});

it('finds an instance by name or UUID, where an event happened and in what it names', () => {
  const naming = [{ uuid: UUID }, { instances: '["storage-1"]' }, { leaders: `{"a":"${UUID}"}` }];
  for (const instance of [UUID, 'storage-1']) {
    for (const details of naming) assert.ok(matches({ instance }, details));
    assert.ok(!matches({ instance }, { instance: 'storage-10', replicaSet: 'storage-1' }));
  }
  assert.ok(matches({ instance: 'router' }, {}));
});

it('gives an audit entry the target that its message lacks, with names for UUIDs', () => {
  const call = { action: 'GET /admin/jobs/mail', outcome: 'ok', via: 'rest', count: 1 };
  assert.equal(targetOf(entry({ ...call, name: 'mail', state: 'dead' }), nameOf), 'state: dead');
  assert.equal(targetOf(entry({ id: '7_1', name: 'mail' }), nameOf), 'id: 7_1, name: mail');
  assert.equal(targetOf(entry({ uuids: `["${UUID}"]` }), nameOf), 'instances: ["storage-1"]');
  assert.equal(targetOf(entry({ uuid: UUID, groups: '[]', arguments: '{}' }), nameOf), 'storage-1');
  assert.equal(targetOf(entry({ arguments: `{"to":"${UUID}"}` }), nameOf), '{"to":"storage-1"}');
  assert.equal(targetOf(entry({ uuid: UUID }, 'instance.down'), nameOf), '');
});
