import assert from 'node:assert/strict';
import { it } from 'node:test';
import { whyNotSealed } from './promotion.ts';

const source = { uuid: 'source', name: 'shop', takeovers: 0, config_version: 7 };

it('asks for a seal if the source has none', () => {
  assert.match(whyNotSealed('move', source, []) ?? '', /Set its spec\.seal to that name/);
});

it('names the seal of the source if the promotion asks for another', () => {
  const sealed = { ...source, seal: { name: 'move', version: 7, held: [] } };
  assert.match(whyNotSealed('mvoe', sealed, []) ?? '', /set spec\.standby\.promote\.seal to move/);
});
