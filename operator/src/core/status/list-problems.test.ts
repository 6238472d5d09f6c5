import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { buildCluster } from '../../testing/cluster-objects.ts';
import type { Reason } from '../verdict.ts';
import { listProblems } from './list-problems.ts';

const list = (...problems: readonly Reason[]): string => listProblems(problems, buildCluster());
const ordinary = (message: string): Reason => ({ reason: 'InstanceSilent', message });
const critical = (message: string): Reason => ({ reason: 'CriticalIssue', message });
const ADVICE = 'Run "tonearm repair disable a".';
const PRINTED = 'Run "kubectl tonearm repair disable -n data --cluster employees a".';

describe('listProblems', () => {
  it('puts remedies first, then critical issues, and hides only problems without a remedy', () => {
    const others = ['A.', 'B.', 'C.', 'See kubectl logs d.', 'Run kubectl tonearm replace e.'];
    assert.equal(
      list(...others.map(ordinary), critical('F.'), critical(ADVICE)),
      `${PRINTED} Run kubectl tonearm replace -n data e. F. A. B. C. And 1 more.`,
    );
  });

  it('keeps a command behind long messages, and at the end of one', () => {
    const long = `${'word '.repeat(2000)}end.`;
    const message = list(ordinary(long), critical(long), critical(`${long} ${ADVICE}`));
    assert.ok(message.length <= 4096 && message.includes(PRINTED));
    assert.match(message, /And 1 more\.$/);
  });

  it('prints no part of a command that does not fit', () => {
    const message = list(...Array.from({ length: 100 }, () => critical(ADVICE)));
    assert.match(message.replaceAll(`${PRINTED} `, ''), /^And \d+ more\.$/);
  });
});
