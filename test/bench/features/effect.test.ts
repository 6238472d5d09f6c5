import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { checkEffect, type Effect, mergeSurveys, surveyOf } from './effect.ts';

const before = surveyOf([{ balance: 1 }, { balance: 4 }], 'balance');

function check(effect: Pick<Effect, 'kind' | 'amount'>, balances: readonly number[]): void {
  const after = mergeSurveys(balances.map((balance) => surveyOf([{ balance }], 'balance')));
  const outcome = { before, after, operations: 2, last: 90 };
  checkEffect({ space: 'account', field: 'balance', ...effect }, outcome);
}

describe('the effect of a load', () => {
  it('rejects an update that was lost or applied twice', () => {
    check({ kind: 'adds' }, [2, 5]);
    check({ kind: 'adds', amount: 2 }, [3, 6]);
    assert.throws(() => check({ kind: 'adds' }, [2, 4]), /account.balance grew by 1 instead of 2/);
    assert.throws(() => check({ kind: 'adds' }, [3, 5]), /grew by 3 instead of 2/);
  });

  it('rejects a missing insert', () => {
    check({ kind: 'inserts' }, [1, 4, 0, 0]);
    assert.throws(() => check({ kind: 'inserts' }, [1, 4, 0]), /rows of account grew by 1/);
  });

  it('rejects a last replace that was not stored', () => {
    check({ kind: 'stamps' }, [90, 89]);
    assert.throws(() => check({ kind: 'stamps' }, [1, 89]), /is 89 instead of 90/);
  });
});
