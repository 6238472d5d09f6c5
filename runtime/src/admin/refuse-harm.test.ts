import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { buildConfig, versionOf } from '../config/core/apply-patch.ts';
import type { ClusterConfig } from '../contract/cluster-config.ts';
import type { InstanceStatus } from '../contract/instance-status.ts';
import { refuseHarm } from './refuse-harm.ts';

const UUID = '00000000-0000-4000-8000-000000000001';

const topologyWith = (timeout: number) => ({
  servers: {},
  replicasets: {},
  failover: { failover_timeout: timeout },
});

function next(sections: ClusterConfig['sections'], before?: ClusterConfig): ClusterConfig {
  return buildConfig(sections, {
    base: versionOf(before),
    changeId: UUID,
    clusterUuid: UUID,
    author: 'test',
    message: '',
    time: '2026-01-01T00:00:00.000Z',
  });
}

/** These sections are committed while the cluster is asked. */
function judgeWhile(sections: ClusterConfig['sections']): Promise<void> {
  const config = { active: next({ topology: topologyWith(2) }) };
  const status = async (): Promise<InstanceStatus> => {
    config.active = next(sections, config.active);
    return { isFailoverPaused: false } as InstanceStatus;
  };
  const peers = { call: async () => assert.fail('no replica set shrinks') };
  return refuseHarm({ config, peers, status }, { topology: topologyWith(3) });
}

describe('a topology that is judged', () => {
  it('is refused when it would undo one that was committed meanwhile', async () => {
    await assert.rejects(judgeWhile({ topology: topologyWith(4) }), { code: 'CONFIG_STALE_BASE' });
  });

  it('passes when only other sections have changed', async () => {
    await judgeWhile({ topology: topologyWith(2), other: 'text' });
  });
});
