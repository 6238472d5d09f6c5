import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Capacity } from '../../../contract/capacity/capacity.ts';
import { capacityIssues } from './capacity-issues.ts';

const stream = (used: number, isRejecting = false): Capacity[] => [
  { resource: 'stream', name: 'feed', used, limit: 100, isRejecting },
];

describe('the issue for a bounded resource', () => {
  it('is a warning from 80 %, and critical only while requests fail', () => {
    const levels = [stream(79), stream(80), stream(120), stream(100, true)].map(
      (capacities) => capacityIssues(capacities)[0]?.level,
    );
    assert.deepEqual(levels, [undefined, 'warning', 'warning', 'critical']);
  });

  it('names the resource, how full it is, and what to do', () => {
    const [issue] = capacityIssues(stream(85));
    assert.equal(issue?.topic, 'capacity');
    assert.match(
      issue.message,
      /^The backlog of stream "feed" is 85 % full\..* raise its backlogBytes/,
    );
  });
});
