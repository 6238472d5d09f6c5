import assert from 'node:assert/strict';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { after, afterEach, before, describe, it } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { systemClock } from '../../runtime/src/foundation/clock.ts';
import { EtcdStateProvider } from '../../runtime/src/state-provider/adapters/etcd/etcd-state-provider.ts';
import {
  ProviderError,
  type StateProvider,
} from '../../runtime/src/state-provider/state-provider.ts';
import {
  type EtcdCluster,
  findEtcd,
  startEtcd,
  startEtcdCluster,
} from '../support/servers/etcd.ts';
import { despite, waitUntil } from '../support/wait-until.ts';

const binary = findEtcd();
const absent =
  binary === undefined && 'no etcd: install etcd-server, or set ETCD_BIN to its binary';

/** The call options of a lease renewal. The timeout is a third of the default lease TTL of 2 s. */
const renewal = { timeoutMs: 667 };
const patient = { timeoutMs: 5000 };

function put(provider: StateProvider, key: string, value: string, options = patient) {
  return provider.transact({ compare: [], writes: [{ kind: 'put', key, value }] }, options);
}

/** Retries a call while etcd is unavailable, as the runtime's services do with their etcd calls. */
function retried<T>(what: string, call: () => Promise<T>): Promise<boolean> {
  return waitUntil(
    what,
    despite([/^ProviderError /], () => call().then(() => true)),
  );
}

/** Writes with retries, because on a busy machine etcd may hold an election at any time. */
function stored(provider: StateProvider, key: string, value: string): Promise<boolean> {
  return retried('it is stored', () => put(provider, key, value));
}

/** A watcher that lists the keys again whenever its watch is lost, and counts those listings. */
class Follower {
  readonly known = new Map<string, string | null>();
  listings = 0;
  reason = '';
  readonly #end = new AbortController();

  constructor(provider: StateProvider) {
    void this.#run(provider);
  }

  stop(): void {
    this.#end.abort();
  }

  async #run(provider: StateProvider): Promise<void> {
    const { signal } = this.#end;
    while (!signal.aborted) {
      try {
        const { entries, revision } = await provider.list('', renewal);
        this.listings += 1;
        this.known.clear();
        for (const { key, value } of entries) this.known.set(key, value);
        await provider.watch(
          '',
          revision + 1,
          (changes) => {
            for (const { key, value } of changes) this.known.set(key, value);
          },
          signal,
        );
      } catch (error) {
        assert.ok(error instanceof ProviderError);
        this.reason = error.message;
        await systemClock.sleep(50);
      }
    }
  }
}

describe('EtcdStateProvider with three members', { skip: absent }, () => {
  let etcd: EtcdCluster;
  const open = new Set<StateProvider>();
  const clientOf = (endpoints: readonly string[], more: object = {}): EtcdStateProvider => {
    const client = new EtcdStateProvider({
      endpoints,
      prefix: '/members/',
      watchIdleMs: 500,
      ...more,
    });
    open.add(client);
    return client;
  };

  before(async () => {
    etcd = await startEtcdCluster(binary!, 3);
  });
  afterEach(async () => {
    for (const member of etcd.members) member.resume();
    for (const client of open) await client.close();
    open.clear();
  });
  after(() => etcd.stop());

  it('switches to another member within the same read when one is killed', async () => {
    const [first, second] = etcd.members;
    const provider = clientOf(etcd.endpoints);
    const follower = new Follower(provider);
    await stored(provider, 'a', '1');
    await waitUntil('the follower sees it', () => follower.known.get('a') === '1');
    await first!.kill();
    await stored(clientOf([second!.endpoint]), 'a', '2');
    assert.equal((await provider.get('a', patient))?.value, '2');
    await stored(provider, 'b', '3');
    await waitUntil('the follower sees it', () => follower.known.get('b') === '3');
    assert.deepEqual(Object.fromEntries(follower.known), { a: '2', b: '3' });
    follower.stop();
    await first!.start();
  });

  it('loses only one call to a frozen member, and moves its watches to another', async () => {
    const [first, second] = etcd.members;
    const provider = clientOf(etcd.endpoints);
    const follower = new Follower(provider);
    await stored(provider, 'a', '1');
    await waitUntil('the follower sees it', () => follower.known.get('a') === '1');
    first!.pause();
    await delay(200);
    await assert.rejects(put(provider, 'a', 'lost', renewal), /no answer in time/);
    await retried('another member leads', () =>
      put(clientOf([second!.endpoint]), 'b', '2', renewal),
    );
    await stored(provider, 'a', '3');
    await waitUntil('the follower sees it', () => follower.known.get('a') === '3');
    assert.equal(follower.known.get('b'), '2');
    follower.stop();
  });

  it('skips other unresponsive members after one call has timed out', async () => {
    await stored(clientOf(etcd.endpoints), 'a', '1');
    const silent = await Promise.all([0, 1].map(() => slowLink(etcd.endpoints[0]!, 60_000)));
    try {
      const provider = clientOf([...silent.map(({ endpoint }) => endpoint), etcd.endpoints[0]!]);
      await assert.rejects(put(provider, 'a', '2', { timeoutMs: 1500 }), /no answer in time/);
      assert.equal((await provider.get('a', patient))?.value, '1');
    } finally {
      for (const link of silent) link.close();
    }
  });

  it('keeps working when another member becomes the leader of etcd', async () => {
    const leader = await etcd.leader();
    const others = etcd.endpoints.filter((_, index) => index !== leader);
    const provider = clientOf(others);
    await stored(provider, 'a', '1');
    etcd.members[leader]!.pause();
    await retried('a write goes through again', () => put(provider, 'a', '2', renewal));
    assert.equal((await provider.get('a', patient))?.value, '2');
  });

  it('fails in time and with a reason when etcd has lost its quorum', async () => {
    const [first, second, third] = etcd.members;
    const provider = clientOf([first!.endpoint]);
    await stored(provider, 'a', '1');
    second!.pause();
    third!.pause();
    // SIGSTOP does not stop all threads of a process at once, so a member could still respond for a moment.
    await delay(200);
    const late = await Promise.race([
      provider.get('a', renewal).then(
        () => 'a read that may be stale',
        (error: unknown) => error,
      ),
      delay(3000, 'no answer at all', { ref: false }),
    ]);
    assert.ok(
      late instanceof ProviderError && /most members are unavailable/.test(late.message),
      String(late),
    );
    second!.resume();
    third!.resume();
    await retried('it answers again', () => provider.get('a', renewal));
  });

  it('never trusts a member of another cluster, and reports it', async () => {
    const stranger = await startEtcd(binary!);
    try {
      await stored(clientOf([stranger.endpoint]), 'a', 'of another cluster');
      await stored(clientOf(etcd.endpoints), 'a', 'ours');
      const provider = clientOf([stranger.endpoint, ...etcd.endpoints.slice(0, 2)]);
      for (let turn = 0; turn < 4; turn++) {
        assert.equal((await provider.get('a', patient))?.value, 'ours');
      }
      const [told] = await provider.check(patient);
      assert.match(told ?? '', /etcd members disagree: .* belongs to another cluster/);
    } finally {
      await stranger.stop();
    }
  });

  it('stays within the renewal timeout over a link with a 300 ms round trip', async () => {
    const slow = await slowLink(etcd.endpoints[0]!, 150);
    const provider = clientOf([slow.endpoint]);
    await stored(provider, 'a', '');
    for (let turn = 0; turn < 3; turn++) await put(provider, 'a', String(turn), renewal);
    await provider.close();
    slow.close();
  });

  it('keeps using a slow member after a call timed out only because its deadline was short', async () => {
    const slow = await Promise.all(etcd.endpoints.map((endpoint) => slowLink(endpoint, 150)));
    try {
      const provider = clientOf(slow.map(({ endpoint }) => endpoint));
      await stored(provider, 'a', '1');
      await assert.rejects(provider.get('a', { timeoutMs: 50 }), /no answer in time/);
      await retried('it answers again', () => provider.get('a', renewal));
    } finally {
      for (const link of slow) link.close();
    }
  });

  it('leaves a nearby member that timed out, although it reports its status sooner', async () => {
    const slow = await Promise.all(etcd.endpoints.map((endpoint) => slowLink(endpoint, 150)));
    try {
      const provider = clientOf([etcd.endpoints[0]!, ...slow.slice(1).map((one) => one.endpoint)]);
      await stored(provider, 'a', '1');
      // `silence` makes a call with a timeout of 0, which always fails. Its error names the member that the client
      // used.
      const silence = () => provider.get('a', { timeoutMs: 0 }).then(() => '', String);
      await waitUntil('it is silent', async () => (await silence()).includes(etcd.endpoints[0]!));
      await retried('it answers again', () => provider.get('a', patient));
      await waitUntil('another is silent', async () => {
        const said = await silence();
        return slow.some(({ endpoint }) => said.includes(endpoint));
      });
    } finally {
      for (const link of slow) link.close();
    }
  });

  it('renews an expired token, and reports a wrong password', async () => {
    await etcd.enableAuthentication('secret');
    const user = { username: 'root', password: 'secret' };
    const provider = clientOf(etcd.endpoints, user);
    await stored(provider, 'a', '1');
    const follower = new Follower(provider);
    await delay(2500);
    assert.deepEqual(await put(provider, 'a', '2').then(({ kind }) => kind), 'applied');
    await waitUntil('the follower sees it', () => follower.known.get('a') === '2');
    follower.stop();
    await assert.rejects(
      put(clientOf(etcd.endpoints, { ...user, password: 'wrong' }), 'a', '3'),
      (error) =>
        error instanceof ProviderError &&
        error.kind === 'refused' &&
        /refuses the user name or the password/.test(error.message),
    );
    await assert.rejects(clientOf(etcd.endpoints).get('a', patient), /requires a user name/);
  });

  // This test logs in as root, because the previous test has enabled authentication in etcd.
  it('finds the responsive member even if unresponsive ones return no token', async () => {
    const user = { username: 'root', password: 'secret' };
    await stored(clientOf(etcd.endpoints, user), 'a', '1');
    const silent = await Promise.all([0, 1].map(() => slowLink(etcd.endpoints[0]!, 60_000)));
    try {
      const endpoints = [...silent.map(({ endpoint }) => endpoint), etcd.endpoints[0]!];
      const provider = clientOf(endpoints, user);
      await assert.rejects(put(provider, 'a', '2', { timeoutMs: 1500 }), /no answer in time/);
      assert.equal((await provider.get('a', patient))?.value, '1');
    } finally {
      for (const link of silent) link.close();
    }
  });
});

/** Starts a proxy that delays data by `delayMs` in each direction. */
async function slowLink(
  endpoint: string,
  delayMs: number,
): Promise<{ readonly endpoint: string; close(): void }> {
  const sockets = new Set<Socket>();
  const pass = (from: Socket, to: Socket): void => {
    sockets.add(from);
    from.on('data', (bytes) => setTimeout(() => to.writable && to.write(bytes), delayMs).unref());
    from.on('error', () => to.destroy());
    from.on('close', () => to.destroy());
  };
  const server = createServer((socket) => {
    const onward = connect(Number(new URL(endpoint).port), '127.0.0.1');
    pass(socket, onward);
    pass(onward, socket);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return {
    endpoint: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    close: () => {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}
