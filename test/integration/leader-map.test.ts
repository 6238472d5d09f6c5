import assert from 'node:assert/strict';
import { it } from 'node:test';
import { type Appointment, providerKeys } from '../../runtime/src/contract/provider-records.ts';
import { LeaderMap } from '../../runtime/src/failover/stateful/leader-map.ts';
import { systemClock } from '../../runtime/src/foundation/clock.ts';
import { silentLogger } from '../../runtime/src/foundation/logger.ts';
import { EtcdStateProvider } from '../../runtime/src/state-provider/adapters/etcd/etcd-state-provider.ts';
import { setUuid } from '../support/clusters/first-config.ts';
import { findEtcd, startEtcd } from '../support/servers/etcd.ts';
import { waitUntil } from '../support/wait-until.ts';

const binary = findEtcd();
const absent =
  binary === undefined && 'no etcd: install etcd-server, or set ETCD_BIN to its binary';

const SET = setUuid(1);
const LEADER = '00000000-0000-4000-8000-000000000001';
const timeoutMs = 10_000;

it('the leader map catches up and watches again when the revision of its watch was compacted', {
  skip: absent,
}, async (test) => {
  await using running = new AsyncDisposableStack();
  const etcd = running.adopt(await startEtcd(binary!), (server) => server.stop());
  const provider = new EtcdStateProvider({ endpoints: [etcd.endpoint], prefix: '/compacted/' });
  running.defer(() => provider.close());
  const appoint = async (term: number): Promise<void> => {
    const inSync = [{ uuid: LEADER, incarnation: 1 }];
    const appointment: Appointment = { v: 1, term, leader: LEADER, inSync, reason: 'test' };
    const value = JSON.stringify(appointment);
    const writes = [{ kind: 'put', key: providerKeys.leader(SET), value } as const];
    await provider.transact({ compare: [], writes }, { timeoutMs });
  };
  await appoint(1);

  // The leader map lists the keys, and then watches from the revision of that listing. The mock compacts etcd between
  // the two calls, which is the only way to make the watch start at a compacted revision.
  const watch = provider.watch.bind(provider);
  const watches = test.mock.method(provider, 'watch');
  watches.mock.mockImplementationOnce(async (...given) => {
    await appoint(2);
    await appoint(3);
    await etcd.compact();
    return watch(...given);
  });
  const map = new LeaderMap({
    provider,
    timeoutMs,
    clock: systemClock,
    logger: silentLogger,
    onChange: () => undefined,
  });
  const over = new AbortController();
  const run = map.run(over.signal);
  running.defer(() => {
    over.abort();
    return run;
  });
  const term = (): number | undefined => map.get(SET)?.appointment.term;

  await waitUntil('the compacted changes have arrived', () => term() === 3);
  await assert.rejects(watches.mock.calls[0]!.result!, /was compacted/);
  const lists = test.mock.method(provider, 'list');
  await appoint(4);
  await waitUntil('the later changes have arrived', () => term() === 4);
  assert.equal(lists.mock.callCount(), 0, 'a watch has told it');
  assert.equal(map.trouble, undefined);
});
