import assert from 'node:assert/strict';
import { it } from 'node:test';
import { ACTIVITY_STEP_MS, type ActivityPoint } from '../../contract/admin/activity.ts';
import { topologySchema } from '../../contract/cluster-config.ts';
import { PeerError, type Peers } from '../../net/peers.ts';
import { SimulatedClock } from '../../testing/simulated-clock.ts';
import { ClusterActivity } from './cluster-activity.ts';

const NAMES = ['a', 'b', 'c'];
const uuid = (at: number): string => `00000000-0000-4000-8000-00000000000${at}`;
const topology = topologySchema.parse({
  servers: Object.fromEntries(
    NAMES.map((alias, at) => [
      uuid(at),
      { uri: `${alias}:3301`, http_uri: `${alias}:8081`, alias, replicaset_uuid: uuid(9) },
    ]),
  ),
  replicasets: { [uuid(9)]: { alias: 'set', failover_priority: [0, 1, 2].map(uuid) } },
});

const pointAt = (time: number): ActivityPoint => ({
  time,
  binaryRequests: 10,
  httpRequests: 0,
  errors: 0,
  httpMeanMs: null,
  httpP99Ms: null,
  cpuPercent: 1,
  rowBytes: 100,
  residentBytes: 1000,
  lagMs: null,
});

it('keeps the sums of the past while an instance is down, and through a rolling restart', async () => {
  const clock = new SimulatedClock();
  const running = new Map<string, { activity: ClusterActivity; stop: AbortController }>();
  const peers: Peers = {
    call: async (address, method, body) => {
      const handler = running
        .get(address[0] ?? '')
        ?.activity.handlers()
        .get(method);
      if (handler === undefined) throw new PeerError('not-sent', 'it is down');
      return handler(body);
    },
  };
  const start = (name: string): void => {
    const firstMs = (Math.floor(clock.wallMs() / ACTIVITY_STEP_MS) + 1) * ACTIVITY_STEP_MS;
    const own = (sinceMs: number): ActivityPoint[] => {
      const points = [];
      for (let time = firstMs; time <= clock.wallMs(); time += ACTIVITY_STEP_MS)
        if (time > sinceMs) points.push(pointAt(time));
      return points;
    };
    const self = uuid(NAMES.indexOf(name));
    const activity = new ClusterActivity({
      uuid: self,
      clock,
      peers,
      topology: () => topology,
      own,
    });
    const stop = new AbortController();
    activity.run(stop.signal).catch(() => assert.ok(stop.signal.aborted));
    running.set(name, { activity, stop });
  };
  const stop = (name: string): void => {
    running.get(name)?.stop.abort();
    running.delete(name);
  };
  const read = (name: string) => running.get(name)!.activity.read(0);

  NAMES.forEach(start);
  await clock.advance(61_000);
  const { points } = await read('a');
  assert.deepEqual(
    points.map(({ binaryRequests, rowBytes }) => [binaryRequests, rowBytes]),
    Array.from({ length: 12 }, () => [30, 300]),
  );

  stop('c');
  assert.deepEqual(await read('a'), { points, missing: ['c'] });
  start('c');
  for (const name of NAMES) {
    await clock.advance(1000);
    stop(name);
    start(name);
  }
  for (const name of NAMES) assert.deepEqual(await read(name), { points, missing: [] });
});
