import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { AppError } from '../../foundation/app-error.ts';
import { EFFECTS, type Effect } from '../../foundation/effect.ts';
import { ClusterError, errorCatalog } from '../../foundation/errors.ts';
import { afterOtherWrites, effectOfRow, receivedFrom, withEffect } from './effects.ts';
import { isNotExecuted, RolledBack, thrownWithin } from './execution-proof.ts';
import { errorForPeer } from './internal-codec.ts';
import { logReferenceOf, markLogged } from './log-references.ts';
import { errorReceived } from './received-errors.ts';

const poor = (details = {}): ClusterError =>
  new AppError('POOR', { details }) as Error as ClusterError;

describe('the effect of an error', () => {
  it('reaches a peer, whatever the code and the callee', () => {
    for (const error of [new ClusterError('NO_LEADER'), new ClusterError('INTERNAL'), poor()])
      for (const effect of EFFECTS) {
        const received = errorReceived(errorForPeer(withEffect(error, effect)));
        for (const callee of ['mutation', 'rpc', 'operation'] as const)
          assert.deepEqual(
            [receivedFrom(callee, received).effect, received.code],
            [effect, error.code],
          );
      }
  });

  it('is restated in a copy, which is the same in every other way', () => {
    class Poor extends AppError {
      readonly missing = 7;
    }
    const shared = new Poor('POOR', { status: 409, cause: 'why' });
    markLogged(shared, 'abc');
    const copy = withEffect(shared, 'none');

    assert.equal(shared.effect, 'unknown');
    assert.ok(copy instanceof Poor);
    assert.deepEqual([copy.effect, copy.code, copy.status, copy.missing], ['none', 'POOR', 409, 7]);
    assert.deepEqual(
      [copy.message, copy.stack, copy.cause, logReferenceOf(copy)],
      [shared.message, shared.stack, 'why', 'abc'],
    );
  });

  it('is never none or applied after code that may have written', () => {
    const restated = EFFECTS.map((effect) => afterOtherWrites(withEffect(poor(), effect)).effect);
    assert.deepEqual(restated, ['unknown', 'unknown', 'partial', 'partial']);
  });

  it('takes the invitation to resend a call with it when it is no longer none', () => {
    const nested = new RolledBack('SCHEMA_STALE', 'It was rolled back.');
    assert.ok(isNotExecuted(nested));
    assert.ok(!isNotExecuted(afterOtherWrites(nested)));
    // A router of 0.6.0 reads only the details.
    assert.equal((thrownWithin(nested, 'write') as ClusterError).details, undefined);
  });

  it('is none by default for status 503, and never for status 504', () => {
    for (const [code, { status, effect, obstacle }] of Object.entries(errorCatalog)) {
      if (status === 503) assert.ok(effect === 'none' && obstacle !== undefined, code);
      if (status === 504) assert.notEqual(effect, 'none', code);
    }
  });

  it('is none for a row that was left out, whichever failure its code comes from', () => {
    assert.equal(effectOfRow({ kind: 'left-out', code: 'STORAGE_FAILED' }), 'none');
    assert.equal(effectOfRow({ kind: 'failed', code: 'STORAGE_FAILED' }), 'unknown');
    assert.equal(effectOfRow({ kind: 'failed', code: 'OF_A_LATER_RELEASE' }), 'unknown');
  });
});

describe('an error of 0.6.0', () => {
  const own = (...given: ConstructorParameters<typeof ClusterError>): ClusterError =>
    new ClusterError(...given);
  const cases: [ClusterError, mutation: Effect, rpc: Effect, operation: Effect][] = [
    [poor(), 'none', 'unknown', 'unknown'],
    [poor({ executed: false, applied: true }), 'none', 'unknown', 'unknown'],
    [own('ROLE_FAILED'), 'none', 'unknown', 'unknown'],
    [own('DUPLICATE_KEY'), 'none', 'unknown', 'none'],
    [own('NO_LEADER'), 'none', 'unknown', 'none'],
    [own('NO_LEADER', { details: { executed: false } }), 'none', 'none', 'none'],
    [own('OUTCOME_UNKNOWN'), 'unknown', 'unknown', 'unknown'],
    [own('INTERNAL'), 'unknown', 'unknown', 'unknown'],
    [own('PARTLY_DONE'), 'partial', 'partial', 'partial'],
    [own('KEY_ERASED', { details: { applied: true } }), 'applied', 'unknown', 'applied'],
    [own('KEY_ERASED', { details: { applied: false } }), 'none', 'unknown', 'none'],
  ];

  it('is judged by its code, its details and what was called', () => {
    for (const [error, ...expected] of cases) {
      const { effect: _effect, ...sent } = errorForPeer(error);
      const judged = (['mutation', 'rpc', 'operation'] as const).map(
        (callee) => receivedFrom(callee, errorReceived(sent)).effect,
      );
      assert.deepEqual(judged, expected, JSON.stringify(sent));
    }
  });
});
