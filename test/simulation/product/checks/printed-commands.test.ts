import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { commandsIn } from './printed-commands.ts';

describe('commandsIn', () => {
  it('finds where each command ends, and skips those that only read', () => {
    const message =
      'See kubectl describe pod a and kubectl logs a. Run kubectl delete pvc/a pod/a, or kubectl annotate trs/a a.b/c=d to go on. ' +
      'After "tonearm failover status", run "tonearm failover promote --stopped a,b" or kubectl delete node n.';
    assert.deepEqual(commandsIn(message), [
      'kubectl delete pvc/a pod/a',
      'kubectl annotate trs/a a.b/c=d',
      'tonearm failover promote --stopped a,b',
      'kubectl delete node n',
    ]);
  });
});
