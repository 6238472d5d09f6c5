/** What a router knows of spaces, while others ask as well and the spaces change. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ClusterError } from '../../foundation/errors.ts';
import type { SpaceDefinition } from '../../storage/core/spaces/space-definition.ts';
import { SimulatedClock } from '../../testing/simulated-clock.ts';
import type { CrudSpace } from '../core/crud-space.ts';
import type { SpaceRequest } from '../core/storage-messages.ts';
import { SpaceCache } from './space-cache.ts';
import { SpaceRequests } from './space-requests.ts';
import type { StorageCall, StorageCalls } from './storage-calls.ts';

const ANSWER_MS = 10;

function spaceNamed(name: string, id = 512): CrudSpace {
  const definition: SpaceDefinition = { id, name, format: [], indexes: [] };
  return { definition, sharding: { key: ['id'], func: 'vshard.router.bucket_id_strcrc32' } };
}

class World {
  readonly clock = new SimulatedClock();
  owners: readonly string[] = ['set'];
  /** On each storage. */
  spaces: readonly CrudSpace[] = [];
  asked = 0;
  readonly cache = new SpaceCache(
    {
      bucketCount: () => 1,
      owners: () => this.owners,
      ofReplicaSet: async (_uuid: string, { request, timeoutMs }: StorageCall) => {
        this.asked += 1;
        const wanted = (request as SpaceRequest | null)?.space;
        const result = structuredClone(
          this.spaces.filter(({ definition }) => (wanted ?? definition.name) === definition.name),
        );
        await this.clock.sleep(Math.min(ANSWER_MS, timeoutMs));
        if (timeoutMs < ANSWER_MS) throw new ClusterError('NO_LEADER');
        return { answer: { kind: 'done', result }, cover: null };
      },
    } as unknown as StorageCalls,
    this.clock,
  );

  /** The space, or the code of the error. */
  open(name: string, timeoutMs = 1000): Promise<CrudSpace | string> {
    return this.cache
      .open('default', name, timeoutMs)
      .catch((error: unknown) => (error as ClusterError).code);
  }

  async opened(name: string): Promise<CrudSpace | string> {
    const opened = this.open(name);
    await this.clock.advance(1000);
    return opened;
  }
}

describe('the spaces that a router knows', () => {
  it('stay the same objects until they are changed', async () => {
    const world = new World();
    world.spaces = [spaceNamed('goods')];
    const known = await world.opened('goods');
    // As another storage has it.
    world.spaces = [spaceNamed('goods', 513)];
    assert.equal(await world.opened('others'), 'SCHEMA_MISSING');
    assert.equal(await world.opened('goods'), known);
    const goods = spaceNamed('goods');
    const changed = { ...goods, sharding: { ...goods.sharding, key: ['name'] } };
    world.spaces = [changed];
    assert.equal(await world.opened('others'), 'SCHEMA_MISSING');
    assert.deepEqual(await world.opened('goods'), changed);
  });

  it('include one that was made while somebody else asked already', async () => {
    const world = new World();
    const early = world.open('others');
    await world.clock.advance(1);
    world.spaces = [spaceNamed('goods')];
    const late = Array.from({ length: 5 }, () => world.open('goods'));
    await world.clock.advance(1000);
    assert.equal(await early, 'SCHEMA_MISSING');
    assert.deepEqual(await Promise.all(late), Array(5).fill(spaceNamed('goods')));
    assert.equal(world.asked, 2);
  });

  it('are asked for anew beside the requests, when that was some time ago', async () => {
    const world = new World();
    world.spaces = [spaceNamed('goods')];
    await world.opened('goods');
    const old = await world.opened('goods');
    const { definition, sharding } = spaceNamed('goods');
    const changed = { definition, sharding: { ...sharding, key: ['name'] } };
    world.spaces = [changed];
    assert.equal(await world.opened('goods'), old);
    await world.clock.advance(5000);
    assert.equal(await world.opened('goods'), old);
    assert.deepEqual(await world.opened('goods'), changed);
    assert.equal(world.asked, 3);
  });

  it('are asked for one by one, of one storage, beside requests and where one is refused; of all only now and then', async () => {
    const world = new World();
    world.owners = ['a', 'b', 'c'];
    world.spaces = [spaceNamed('goods')];
    await world.opened('goods');
    await world.opened('goods');
    assert.equal(world.asked, 4);
    const { version } = world.cache;
    const refuse = (): never => {
      throw new ClusterError('REQUEST_INVALID');
    };
    const requests = new SpaceRequests(world.cache, world.clock);
    for (const asked of [8, 9, 10]) {
      const refused = assert.rejects(requests.run('goods', {}, refuse), {
        code: 'REQUEST_INVALID',
      });
      await world.clock.advance(2 * ANSWER_MS);
      await refused;
      assert.deepEqual([world.asked, world.cache.version], [asked, version]);
    }
  });

  it('leave a request some of its time, and no more, when storages are slow to tell them', async () => {
    const world = new World();
    world.spaces = [spaceNamed('goods')];
    await world.opened('goods');
    const endMs = world.clock.monotonicMs() + ANSWER_MS;
    const sentUntil = new SpaceRequests(world.cache, world.clock).run(
      'goods',
      { timeoutMs: ANSWER_MS },
      (_space, isLast) => {
        if (!isLast) throw new ClusterError('TUPLE_INVALID');
        return async (leftMs) => ({ kind: 'done', result: world.clock.monotonicMs() + leftMs });
      },
    );
    await world.clock.advance(1000);
    assert.equal(Math.floor((await sentUntil).result), endMs);
  });

  it('are not asked for without a pause, whoever wants it', async () => {
    const world = new World();
    const wrong = async (): Promise<void> => {
      for (;;) await world.open('others');
    };
    void wrong();
    await world.clock.advance(1000);
    assert.ok(world.asked <= 51, `${world.asked} questions in a second`);
  });

  it('are waited for as long as each may wait, whoever else asks', async () => {
    const world = new World();
    world.spaces = [spaceNamed('goods')];
    const hasty = world.open('goods', ANSWER_MS / 2);
    await world.clock.advance(1);
    const patient = world.open('goods');
    await world.clock.advance(1000);
    assert.deepEqual([await hasty, await patient], ['NO_LEADER', spaceNamed('goods')]);
  });
});
