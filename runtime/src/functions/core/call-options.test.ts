import assert from 'node:assert/strict';
import { it } from 'node:test';
import { notDone } from '../../sharding/router/router-attempt.ts';
import { mutationUnknown } from './call-options.ts';

it('an unknown outcome quotes the last attempt without its advice to try again', () => {
  const quoted = (cause: Error) => mutationUnknown('bank.pay', cause).message.split('with: ')[1];
  assert.equal(quoted(notDone({ reason: 'no leader is known' }, 99.9)), '"no leader is known."');
  const shed = new Error('Replica set a is overloaded. It did not run bank.pay. Try again in 1 s.');
  assert.equal(quoted(shed), '"Replica set a is overloaded."');
});
