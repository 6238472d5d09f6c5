import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { SeededRandom } from '../../../runtime/src/testing/seeded-random.ts';
import { runConfigKills } from '../../soak/config-kills.ts';
import { SHORT_LEASE_SECONDS } from '../../support/clusters/first-config.ts';
import { LocalCluster } from '../../support/clusters/local-cluster.ts';
import { findEtcd, type RealEtcd, startEtcd } from '../../support/servers/etcd.ts';

const binary = findEtcd();
const absent =
  binary === undefined && 'no etcd: install etcd-server, or set ETCD_BIN to its binary';
/** The minimum and maximum number of rounds in this test. `npm run soak` runs many more. */
const ROUNDS = { least: 5, most: 30 };
const SEED = 1;

/** The test is meaningful only if some changes were committed and some were interrupted by a kill. */
function hasBothOutcomes(counts: Readonly<Record<string, number>> = {}): boolean {
  return (counts['committed'] ?? 0) > 0 && (counts['cut'] ?? 0) > 0;
}

describe('a config change under kill -9', { skip: absent }, () => {
  const running = new AsyncDisposableStack();
  let etcd: RealEtcd;
  let cluster: LocalCluster;

  before(async () => {
    etcd = running.adopt(await startEtcd(binary!), (started) => started.stop());
    const starting = LocalCluster.start({
      provider: { kind: 'etcd', endpoints: [etcd.endpoint], prefix: '/kills/' },
      storages: [2, 1],
      fencingTtlSeconds: SHORT_LEASE_SECONDS,
    });
    cluster = running.adopt(await starting, (started) => started.stop());
  });
  after(() => running.disposeAsync());

  it('ends with the same config on all instances, and no lock', async (test) => {
    const { violations, counts } = await runConfigKills(cluster, {
      random: new SeededRandom(SEED),
      goesOn: (rounds, seen) =>
        rounds < ROUNDS.least || (rounds < ROUNDS.most && !hasBothOutcomes(seen)),
      tell: (line) => test.diagnostic(line),
    });
    assert.deepEqual(violations, []);
    assert.ok((counts['rounds'] ?? 0) >= ROUNDS.least);
    assert.ok(hasBothOutcomes(counts), JSON.stringify(counts));
  });
});
