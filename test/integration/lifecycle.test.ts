/**
 * Takes a real cluster through each feature once. A soak first restores a time between two config changes during an outage
 * of the destination, and fills a disk. The simulator plays the variants (`product/fixed-scripts.ts`), and `npm run soak`
 * and `npm run lifecycle` play random sequences.
 */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { parsePlan } from '../lifecycle/plan.ts';
import { play } from '../lifecycle/play.ts';
import { reasonAgainstMounting } from '../support/faults/small-disk.ts';
import { putEtcdOnPath } from '../support/servers/etcd.ts';
import { isSoak } from '../support/soak.ts';

const STEPS = `
  ${isSoak ? 'destination-down sets:3 write config destination-up restore:after-3 sets:2' : ''}
  replicas:1=2 bad-function:loop overload merge:1
  switch-site read-only hibernate:no-sets freeze:2 lose-set:2
  fill:add squeeze:sets squeeze:limit ${isSoak ? 'fill-disk:1' : ''} delete
`;

const skip = !putEtcdOnPath() && 'no etcd';

it('merges, changes its site, hibernates, and keeps working when it is full', {
  skip,
}, async () => {
  const lines: string[] = [];
  const tell = (line: string): void => void lines.push(line);
  const { failure, counts } = await play({ seed: 1, plan: parsePlan(STEPS), tell });
  assert.ok(failure === undefined, [...lines, failure].join('\n'));
  assert.equal(counts['bad functions'], 1);
  assert.equal(counts['overloads'], 1);
  assert.equal(counts['merges'], 1);
  assert.equal(counts['site switchovers'], 1);
  if (!isSoak) return;
  assert.equal(counts['exact restores'], 1, lines.join('\n'));
  assert.equal(
    counts['full disks'],
    reasonAgainstMounting() === false ? 1 : undefined,
    lines.join('\n'),
  );
});
