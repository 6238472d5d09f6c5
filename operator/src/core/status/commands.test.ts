import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { completeCommands } from './commands.ts';

describe('completeCommands', () => {
  const managed =
    'https://shop-etcd-0.shop-etcd.data.svc:2379,https://shop-etcd-1.shop-etcd.data.svc:2379';
  const cases: readonly (readonly [string, string?])[] = [
    [
      'See kubectl describe pod a and kubectl logs a.',
      'See kubectl describe -n data pod a and kubectl logs -n data a.',
    ],
    ['kubectl annotate --overwrite -n data trs/a b=c'],
    [
      '"tonearm rebalance remake --group hot" recreates them',
      '"kubectl tonearm rebalance remake -n data --cluster shop --group hot" recreates them',
    ],
    ['run tonearm failover resume.', 'run kubectl tonearm failover resume -n data --cluster shop.'],
    [
      `etcdctl --endpoints ${managed} del /key`,
      'kubectl exec -n data shop-etcd-0 -- etcdctl del /key',
    ],
    ['etcdctl --endpoints http://own:2379 del /key'],
    ['"tonearm verify a"', '"kubectl tonearm verify -n data --cluster shop a"'],
    ['kubectl tonearm replace a', 'kubectl tonearm replace -n data a'],
    ['tonearm backup verify ./folder'],
    ['it is for development with "tonearm up"'],
  ];
  for (const [message, want = message] of cases) {
    it(`gives ${want}, and leaves that as it is`, () => {
      assert.equal(completeCommands(message, 'data', 'shop'), want);
      assert.equal(completeCommands(want, 'data', 'shop'), want);
    });
  }
});
