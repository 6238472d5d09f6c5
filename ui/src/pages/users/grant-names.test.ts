import assert from 'node:assert/strict';
import { it } from 'node:test';
import { completionsOf, unknownGrants } from './grant-names.ts';

it('completes the last name of a list, and keeps those before it', () => {
  assert.deepEqual(completionsOf('or', ['order']), ['*', 'order']);
  assert.deepEqual(completionsOf('order, c', ['order', 'cart']), ['order, *', 'order, cart']);
});

it('finds the grants that match nothing, except those that the cluster does not list', () => {
  assert.deepEqual(unknownGrants('order, orders,orders, _job, *,', 'space', ['order']), ['orders']);
  assert.deepEqual(unknownGrants('ddl.*, shop.*, shop.pay', 'function', ['shop.*']), ['shop.pay']);
});
