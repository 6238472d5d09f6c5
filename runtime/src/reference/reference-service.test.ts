import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { ClusterError } from '../foundation/errors.ts';
import { silentLogger } from '../foundation/logger.ts';
import { callOwn, type PeerMethod } from '../net/peer-method.ts';
import { StorageService } from '../replication/storage-service.ts';
import { runUntilSettled } from '../test-doubles/simulated/run-clock.ts';
import { SimulatedDisk } from '../test-doubles/simulated/simulated-disk.ts';
import { SeededRandom } from '../testing/seeded-random.ts';
import { SimulatedClock } from '../testing/simulated-clock.ts';
import { referenceMethods } from './peer-methods.ts';
import { ReferenceService } from './reference-service.ts';

const UUID = '00000000-0000-4000-8000-00000000000';

/** The leader of a replica set that has no followers. */
class Leader {
  readonly uuid: string;
  readonly storage: StorageService;
  readonly service: ReferenceService;
  readonly state = { isServing: true, isDown: false, followsLoss: false };
  /** Runs before this leader handles a request, and may delay or fail it. */
  onRequest: (method: PeerMethod) => unknown = () => undefined;
  readonly #group: Group;

  constructor(group: Group, number: number) {
    const { clock } = group;
    const uuid = `${UUID}${number}`;
    const inSync = [{ uuid, incarnation: 1 }];
    [this.uuid, this.#group] = [uuid, group];
    this.storage = new StorageService({
      disk: new SimulatedDisk({ clock, random: new SeededRandom(1), latencyMs: 0 }).mount(),
      clock,
      logger: silentLogger,
      identity: { uuid, logIncarnation: 1 },
      replicaSetUuid: uuid,
      leadership: {
        current: () => ({ kind: 'leader', term: 1, deadlineMs: Number.POSITIVE_INFINITY, inSync }),
        onChange: () => () => undefined,
        proposeInSync: async () => 'stored',
      },
      logMode: 'write',
      defer: (flush) => void clock.sleep(0).then(flush),
      fatal: (error) => assert.fail(error as Error),
    });
    this.service = new ReferenceService({
      ...{ replicaSetUuid: uuid, storage: this.storage, clock, logger: silentLogger },
      isOwner: () => group.leaders[0] === this,
      isServing: () => this.state.isServing,
      mayCopy: () => true,
      followsLoss: () => this.state.followsLoss,
      others: () => group.leaders.flatMap((other) => (other === this ? [] : other.uuid)),
      nameOf: String,
      async ask(to, method, body) {
        const other = group.leaders.find((each) => each.uuid === to);
        if (other?.state.isDown !== false) throw new ClusterError('NO_LEADER');
        await other.onRequest(method);
        return callOwn(other.service.handlers(), method, body);
      },
    });
  }

  /** Writes as an owner does. On another leader, this stands for a write that it copied before the owner lost it. */
  async write(value: number): Promise<void> {
    const written = this.storage.write((transaction) => {
      transaction.references.open('rate');
      transaction.replace('rate', [1, value]);
    });
    await this.#group.finish(written);
    await this.#group.clock.advance(10);
  }

  get value(): unknown {
    return this.storage.copies.store.look((reader) => reader.get('rate', [1]))?.[1];
  }
}

class Group {
  readonly clock = new SimulatedClock();
  /** The first is the owner. */
  readonly leaders = [1, 2, 3].map((number) => new Leader(this, number)) as [
    Leader,
    Leader,
    Leader,
  ];

  static async start(): Promise<Group> {
    const group = new Group();
    for (const { storage } of group.leaders) {
      await group.finish(storage.open());
      await group.clock.advance(1);
      const created = storage.write((transaction) => {
        const format = [{ name: 'id', type: 'unsigned' }] as const;
        transaction.createSpace('rate', { format, isReference: true });
        transaction.createIndex('rate', { name: 'primary', parts: ['id'] });
      });
      await group.finish(created);
    }
    return group;
  }

  run(t: TestContext, ...leaders: readonly Leader[]): void {
    const ended = new AbortController();
    t.after(() => ended.abort());
    for (const { service } of leaders) service.run(ended.signal).catch(assert.ifError);
  }

  finish<T>(work: Promise<T>): Promise<T> {
    return runUntilSettled(this.clock, 'the request', work, 1);
  }

  get values(): readonly unknown[] {
    return this.leaders.map(({ value }) => value);
  }
}

describe('ReferenceService', () => {
  it('gets a write through the request that the owner holds', async (t) => {
    const group = await Group.start();
    group.run(t, ...group.leaders);
    await group.clock.advance(100);
    for (const value of [1, 2]) {
      await group.leaders[0].write(value);
      assert.deepEqual(group.values, [value, value, value]);
    }
  });

  it("fetches the rows of a bucket's source while the owner is down, but never older ones", async () => {
    const group = await Group.start();
    const [owner, a, b] = group.leaders;
    await owner.write(1);
    await group.finish(a.service.catchUp(owner.uuid, true));
    owner.state.isDown = true;
    await group.finish(b.service.catchUp(a.uuid, true));
    assert.deepEqual(group.values, [1, 1, 1]);
    owner.state.isDown = false;
    await owner.write(2);
    await group.finish(b.service.catchUp(owner.uuid, true));
    await group.finish(b.service.catchUp(a.uuid, true));
    assert.deepEqual(group.values, [2, 1, 2]);
  });

  it('lets an owner regain lost writes before it serves', async () => {
    const group = await Group.start();
    const [owner, a, b] = group.leaders;
    for (const [at, leader] of [owner, b, a].entries()) await leader.write(at + 1);
    Object.assign(owner.state, { isServing: false, followsLoss: true });
    await group.finish(owner.service.prepare());
    assert.equal(owner.value, 3);
  });

  describe('with an owner that has lost a write of which there are two copies', () => {
    async function givenLoss(): Promise<Group> {
      const group = await Group.start();
      const [owner, a, b] = group.leaders;
      await owner.write(1);
      await a.write(2);
      await group.finish(b.service.catchUp(a.uuid, true));
      Object.assign(owner.state, { isServing: false, followsLoss: true });
      return group;
    }

    for (const fault of ['dies', 'freezes'] as const)
      it(`takes the second copy if the first holder ${fault} after reporting its version`, async () => {
        const group = await givenLoss();
        const [owner, a] = group.leaders;
        a.onRequest = async (method) => {
          a.state.isDown = fault === 'dies';
          if (method === referenceMethods.pull) await group.clock.sleep(60_000);
        };
        await Promise.all([owner.service.prepare(), group.clock.advance(2000)]);
        assert.equal(owner.value, 2);
      });

    for (const name of ['locate', 'pull'] as const)
      it(`repeats a failed ${name} request to the only holder that is left`, async () => {
        const group = await givenLoss();
        const [owner, a, b] = group.leaders;
        a.state.isDown = true;
        let requests = 0;
        b.onRequest = (method) => {
          if (method === referenceMethods[name] && requests++ === 0)
            throw new ClusterError('NO_LEADER');
        };
        await Promise.all([owner.service.prepare(), group.clock.advance(2000)]);
        assert.equal(owner.value, 2);
      });

    it('fetches only one copy if nothing fails', async () => {
      const group = await givenLoss();
      let pulls = 0;
      for (const leader of group.leaders)
        leader.onRequest = (method) => (pulls += Number(method === referenceMethods.pull));
      await group.finish(group.leaders[0].service.prepare());
      assert.deepEqual([group.values, pulls], [[2, 2, 2], 1]);
    });

    it('asks again if it could not write during its first attempt', async () => {
      const group = await givenLoss();
      const [owner] = group.leaders;
      await Promise.all([
        owner.service.prepare(),
        owner.storage.term.freeze(),
        group.clock.advance(3000),
      ]);
      owner.storage.term.thaw();
      await group.finish(owner.service.prepare());
      assert.equal(owner.value, 2);
    });
  });

  it('keeps the rows of an owner that has served, and replaces a newer copy with them', async (t) => {
    const group = await Group.start();
    const [owner, a] = group.leaders;
    await owner.write(1);
    await a.write(2);
    await group.finish(owner.service.catchUp(a.uuid, true));
    group.run(t, ...group.leaders);
    await group.clock.advance(100);
    assert.deepEqual(group.values, [1, 1, 1]);
  });

  it('does not let an owner that has never had rows empty the copies', async (t) => {
    const group = await Group.start();
    await group.leaders[1].write(2);
    group.run(t, ...group.leaders);
    await group.clock.advance(100);
    assert.deepEqual(group.values, [2, 2, 2]);
  });

  it('raises an issue while a copy cannot be refreshed for long', async (t) => {
    const group = await Group.start();
    const [owner, a] = group.leaders;
    owner.state.isDown = true;
    group.run(t, a);
    await group.clock.advance(50_000);
    assert.deepEqual(a.service.issues(), []);
    await group.clock.advance(15_000);
    assert.match(a.service.issues()[0]?.message ?? '', /for over 60 s.* No leader that responds/);
    owner.state.isDown = false;
    await group.clock.advance(10_000);
    assert.deepEqual(a.service.issues(), []);
  });
});
