/** Tests the real `ConfigService` in the simulated world, with only the faults that each test injects. */
import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { disableStopped, enableInstances } from '../../../runtime/src/admin/repair-instances.ts';
import type { PatchOptions, PatchResult } from '../../../runtime/src/config/config-service.ts';
import { ConfigStore } from '../../../runtime/src/config/config-store.ts';
import { topologyOf, toSection } from '../../../runtime/src/config/core/read-sections.ts';
import {
  editInstance,
  expelInstance,
  joinInstance,
  type TopologyEdit,
} from '../../../runtime/src/config/core/topology/edit-topology.ts';
import { SAFE_RULES } from '../../../runtime/src/config/core/two-phase/participant-state.ts';
import { configMethods } from '../../../runtime/src/config/peer-methods.ts';
import {
  type ClusterConfig,
  type Topology,
  topologySchema,
} from '../../../runtime/src/contract/cluster-config.ts';
import type { Json } from '../../../runtime/src/contract/json.ts';
import { decisionSchema } from '../../../runtime/src/contract/provider-records.ts';
import type { ConfigPatch } from '../../../runtime/src/contract/two-phase.ts';
import { ClusterError } from '../../../runtime/src/foundation/errors.ts';
import { callOwn } from '../../../runtime/src/net/peer-method.ts';
import {
  runUntil,
  runUntilSettled,
} from '../../../runtime/src/test-doubles/simulated/run-clock.ts';
import { ConfigWorld, type SimulatedInstance } from './config-world.ts';

const REPLICA_SET = 'dddddddd-dddd-4ddd-addd-dddddddddddd';

class Story {
  readonly world: ConfigWorld;
  readonly instances: readonly SimulatedInstance[];

  private constructor(hasProvider: boolean) {
    const onFailure = (reason: string): never => assert.fail(reason);
    this.world = new ConfigWorld({ seed: 1, rules: SAFE_RULES, onFailure, instanceCount: 5 });
    this.instances = this.world.instances;
    this.#hasProvider = hasProvider;
  }

  readonly #hasProvider: boolean;

  /** Starts a cluster whose config contains all instances except the last. */
  static async bootstrapped(hasProvider = true): Promise<Story> {
    const story = new Story(hasProvider);
    await story.started();
    await story.patch(0, { topology: toSection(story.topologyOf(story.instances.slice(0, -1))) });
    return story;
  }

  static async unconfigured(): Promise<Story> {
    const story = new Story(true);
    await story.started();
    return story;
  }

  topologyOf(instances: readonly SimulatedInstance[]): Topology {
    const empty = topologySchema.parse({
      replicasets: { [REPLICA_SET]: { alias: 'one', failover_priority: [] } },
      failover: this.#hasProvider ? { state_provider: this.world.providerConfig } : {},
    });
    return instances.reduce((topology, one) => join(topology, one), empty);
  }

  /** Returns the current topology with this instance disabled. */
  disabled(index: number): Json {
    const topology = topologyOf(this.at(0).service?.active);
    const edit = editInstance(topology, this.at(index).uuid, { disabled: true });
    return edit.kind === 'edited' ? toSection(edit.topology) : assert.fail(edit.refusal.message);
  }

  get last(): SimulatedInstance {
    return this.at(this.instances.length - 1);
  }

  at(index: number): SimulatedInstance {
    return this.instances[index] ?? assert.fail(`no instance ${index}`);
  }

  /** Submits a change to one instance, and advances the clock until it has an outcome. */
  async patch(
    index: number,
    patch: ConfigPatch,
    options: Partial<PatchOptions> = {},
  ): Promise<PatchResult> {
    const { service } = this.at(index);
    assert.ok(service !== undefined);
    const outcome = service.patch(patch, { author: 'test', message: 'story', ...options });
    return runUntilSettled(this.world.clock, 'the config change', outcome);
  }

  async refusal(
    index: number,
    patch: ConfigPatch,
    options: Partial<PatchOptions> = {},
  ): Promise<ClusterError> {
    const outcome: unknown = await this.patch(index, patch, options).catch(
      (error: unknown) => error,
    );
    assert.ok(outcome instanceof ClusterError, 'the change is refused');
    return outcome;
  }

  async start(instance: SimulatedInstance): Promise<void> {
    const starting = instance.start();
    await this.world.clock.advance(100);
    await starting;
  }

  versions(): readonly number[] {
    return this.instances.map((instance) => instance.service?.active?.meta.version ?? 0);
  }

  async restartAll(): Promise<void> {
    for (const instance of this.instances) instance.kill();
    for (const instance of this.instances) await this.start(instance);
  }

  private async started(): Promise<void> {
    for (const instance of this.instances) await this.start(instance);
  }
}

function join(topology: Topology, instance: SimulatedInstance): Topology {
  const joined = joinInstance(topology, {
    uuid: instance.uuid,
    alias: instance.name,
    uri: `${instance.name}:3301`,
    httpUri: instance.address,
    replicaSetUuid: REPLICA_SET,
  });
  return joined.kind === 'edited' ? joined.topology : assert.fail(joined.refusal.message);
}

function withProvider(story: Story, prefix: string | undefined, from = 0): ConfigPatch {
  const topology = topologyOf(story.at(from).service?.active);
  const provider = prefix === undefined ? undefined : { ...story.world.providerConfig, prefix };
  const failover = { ...topology.failover, state_provider: provider };
  return { topology: toSection({ ...topology, failover }) };
}

/** Runs a repair through one instance, and advances the clock until it has an outcome. */
async function repair(
  story: Story,
  action: typeof disableStopped,
  names: readonly string[],
  through = 0,
): ReturnType<typeof disableStopped> {
  const { service, address } = story.at(through);
  const options = {
    config: service ?? assert.fail(),
    peers: story.world.network.peersFor(address),
  };
  return runUntilSettled(story.world.clock, 'the config change', action(options, names));
}

for (const hasProvider of [true, false]) {
  describe(`ConfigService ${hasProvider ? 'with' : 'without'} a state provider`, () => {
    it('applies a change to all instances, and records its author, time and message', async () => {
      const story = await Story.bootstrapped(hasProvider);
      const result = await story.patch(1, { metrics: { on: true } });
      assert.deepEqual(result.lagging, []);
      const { service } = story.at(0);
      assert.deepEqual(service?.active?.sections['metrics'], { on: true });
      assert.deepEqual(
        { version: service.active.meta.version, checksum: service.active.meta.checksum },
        result.config,
      );
      const history = service.history();
      await story.world.clock.advance(100);
      assert.deepEqual(
        (await history).map((config) => [config.meta.version, config.meta.message]),
        [
          [2, 'story'],
          [1, 'story'],
        ],
      );
    });

    it('sends the whole config to a joining instance', async () => {
      const story = await Story.bootstrapped(hasProvider);
      const topology = join(topologyOf(story.at(0).service?.active), story.last);
      await story.patch(0, { topology: toSection(topology) });
      assert.deepEqual(new Set(story.versions()), new Set([2]));
      assert.deepEqual(story.last.service?.active, story.at(0).service?.active);
    });

    it('aborts cleanly when an instance does not respond', async () => {
      const story = await Story.bootstrapped(hasProvider);
      const before = story.at(0).service?.active;
      // With a provider, a change fails only without a majority.
      const down = (hasProvider ? [1, 2] : [2]).map((index) => story.at(index));
      for (const one of down) one.kill();
      const error = await story.refusal(0, { metrics: { on: true } });
      assert.ok(error.message.includes(`${story.at(2).name} `), error.message);
      for (const one of down) await story.start(one);
      await story.world.clock.advance(20_000);
      for (const instance of story.instances.slice(0, -1)) {
        assert.deepEqual(instance.service?.active, before);
        assert.equal(instance.service?.lock, undefined);
      }
    });

    it('rejects a change that is based on an older config', async () => {
      const story = await Story.bootstrapped(hasProvider);
      const base = story.at(0).service?.active?.meta ?? assert.fail();
      await story.patch(0, { a: { x: 1 } });
      const { version, checksum } = base;
      const error = await story.refusal(1, { a: { x: 2 } }, { base: { version, checksum } });
      assert.deepEqual([error.code, error.field], ['CONFIG_STALE_BASE', 'base']);
    });

    it('rejects a second change while one is in progress', async () => {
      const story = await Story.bootstrapped(hasProvider);
      const { service } = story.at(0);
      const options = { author: 'test', message: '' };
      const first = service?.patch({ a: { x: 1 } }, options);
      await assert.rejects(
        service?.patch({ a: { x: 2 } }, options) ?? assert.fail(),
        (error: unknown) => error instanceof ClusterError && error.code === 'CONFIG_LOCKED',
      );
      await story.world.clock.advance(2000);
      assert.equal((await first)?.config.version, 2);
    });

    it('settles a change whose coordinator died', async () => {
      const story = await Story.bootstrapped(hasProvider);
      const victim = story.at(0);
      void victim.service?.patch({ a: { x: 1 } }, { author: 'test', message: '' });
      await runUntil(story.world.clock, 'a lock', () => story.at(1).service?.lock !== undefined);
      victim.kill();
      await story.world.clock.advance(1000);
      assert.ok(story.at(1).service?.lock !== undefined, 'a lock is not given up lightly');
      await story.start(victim);
      await story.world.clock.advance(30_000);
      assert.ok(story.instances.every((instance) => instance.service?.lock === undefined));
      assert.equal((await story.patch(1, { a: { x: 3 } })).lagging.length, 0);
    });

    it('enables an instance that was disabled while another was expelled', async () => {
      const story = await Story.bootstrapped(hasProvider);
      const [, disabled, expelled] = story.instances.map(({ uuid }) => uuid);
      const edit = async (change: (topology: Topology) => TopologyEdit): Promise<void> => {
        const edited = change(topologyOf(story.at(0).service?.active));
        assert.ok(edited.kind === 'edited');
        await story.patch(0, { topology: toSection(edited.topology) });
      };
      await edit((topology) => editInstance(topology, disabled ?? '', { disabled: true }));
      await edit((topology) => expelInstance(topology, expelled ?? ''));
      await edit((topology) => editInstance(topology, disabled ?? '', { disabled: false }));
      assert.deepEqual(story.at(1).service?.active, story.at(0).service?.active);
    });

    it('makes no new version for an unchanged config', async () => {
      const story = await Story.bootstrapped(hasProvider);
      await story.patch(0, { a: { x: 1 } });
      assert.equal((await story.patch(0, { a: { x: 1 } })).config.version, 2);
    });

    it('refuses to expel the instance that receives the request', async () => {
      const story = await Story.bootstrapped(hasProvider);
      const self = story.at(0);
      const edit = expelInstance(topologyOf(self.service?.active), self.uuid);
      assert.ok(edit.kind === 'edited');
      const error = await story.refusal(0, { topology: toSection(edit.topology) });
      assert.equal(error.field, `sections.topology.servers.${self.uuid}`);
    });
  });
}

describe('ConfigService and the limits of its file format', () => {
  it('preserves strings of blank lines across a restart', async () => {
    const story = await Story.bootstrapped();
    const note = { a: ' \n', b: '\n \n', c: ' \n\n', d: 'one\n  two\n' };
    await story.patch(0, { note, text: ' \n \n' });
    await story.restartAll();
    const { sections } = story.at(1).service?.active ?? assert.fail();
    assert.deepEqual([sections['note'], sections['text']], [note, ' \n \n']);
  });

  const unkeepable: readonly (readonly [string, ConfigPatch])[] = [
    ['half a character', { note: 'a\ud800' }],
    ['a byte order mark as a key', { note: { '\ufeff': 1 } }],
  ];
  for (const [what, patch] of unkeepable) {
    it(`rejects ${what}, names the section, and keeps its config`, async () => {
      const story = await Story.bootstrapped();
      const error = await story.refusal(0, patch);
      assert.deepEqual([error.code, error.field], ['CONFIG_INVALID', 'sections.note']);
      await story.restartAll();
      assert.deepEqual(story.versions(), [1, 1, 1, 1, 0]);
      assert.equal((await story.patch(0, { note: 'a' })).config.version, 2);
    });
  }
});

describe('ConfigService and deeply nested values', () => {
  const levels = (count: number): string => '['.repeat(count) + ']'.repeat(count);
  const nested = (count: number): Json => JSON.parse(levels(count)) as Json;
  const tooDeep: readonly (readonly [string, ConfigPatch, string])[] = [
    ['a value', { note: nested(1100) }, 'note'],
    ['a value that a parser cannot follow', { note: nested(100_000) }, 'note'],
    ['YAML', { 'note.yml': `a: ${levels(64)}` }, 'sections.note.yml'],
    ['YAML that holds itself', { 'note.yml': 'a: &x [*x]' }, 'sections.note.yml'],
  ];
  for (const [what, patch, field] of tooDeep) {
    it(`rejects ${what} that is nested too deeply, and keeps its config`, async () => {
      const story = await Story.bootstrapped();
      const error = await story.refusal(0, patch);
      assert.equal(error.field, field);
      assert.match(error.message, /more than 64 levels/);
      assert.equal((await story.patch(0, { note: nested(64) })).config.version, 2);
    });
  }
});

describe('ConfigService without a state provider', () => {
  it('includes a disabled instance in a change, and fails if that instance is down', async () => {
    const story = await Story.bootstrapped(false);
    await story.patch(0, { topology: story.disabled(1) });
    assert.deepEqual(story.versions(), [2, 2, 2, 2, 0]);
    assert.equal(story.at(1).service?.mayBeOld, false);
    story.at(2).kill();
    const error = await story.refusal(0, { topology: story.disabled(2) });
    assert.ok(error.message.includes(`${story.at(2).name} `), error.message);
  });
});

describe('ConfigService and its state provider', () => {
  it('stores the decision for the first config in the provider that this config names', async () => {
    const story = await Story.bootstrapped();
    const { prefix } = story.world.providerConfig;
    const [entry] = story.world.store.list(`${prefix}config/decision/`).entries;
    assert.equal(decisionSchema.parse(JSON.parse(entry?.value ?? '')).decision, 'commit');
    assert.ok(story.world.store.get(`${prefix}config/head`) !== undefined);
  });

  it('skips an instance that is known to be down, which catches up later', async () => {
    const story = await Story.bootstrapped();
    const down = story.at(1);
    down.kill();
    await story.patch(0, { a: { x: 1 } }, { missing: [down.uuid] });
    await story.start(down);
    await story.world.clock.advance(10_000);
    assert.deepEqual(down.service?.active, story.at(0).service?.active);
  });

  it('repeats a change without a participant that dies after its ping', async () => {
    const story = await Story.bootstrapped();
    const victim = story.at(1);
    const die = async (): Promise<never> => {
      victim.kill();
      throw new Error('The instance has died.');
    };
    const handlers = victim.service?.handlers() ?? assert.fail();
    story.world.network.listen(victim.address, new Map([...handlers, ['twophase.prepare', die]]));
    await story.patch(0, { a: { x: 1 } });
    assert.deepEqual(story.versions(), [2, 0, 2, 2, 0]);
  });

  it('notifies a disabled instance immediately, because it may be a leader', async () => {
    const story = await Story.bootstrapped();
    await story.world.clock.advance(10_000);
    await story.patch(0, { topology: story.disabled(1) });
    await story.world.clock.advance(2000);
    assert.deepEqual(story.versions(), [2, 2, 2, 2, 0]);
  });

  it('notifies a disabled instance that cannot reach the provider, because it may still lead', async () => {
    const story = await Story.bootstrapped();
    await story.world.clock.advance(10_000);
    const faults = { ...story.world.providerFaults, reach: 'refused' } as const;
    story.at(1).applyProviderFaults(faults);
    await story.patch(0, { topology: story.disabled(1) });
    await story.world.clock.advance(4000);
    assert.deepEqual(story.versions(), [2, 2, 2, 2, 0]);
  });

  it('treats its config as possibly outdated after a restart, until it hears from a peer', async () => {
    const story = await Story.bootstrapped();
    const lost = story.at(1);
    lost.kill();
    await story.patch(0, { topology: story.disabled(1) });
    for (const index of [0, 2, 3]) story.at(index).kill();
    await story.start(lost);
    assert.equal(lost.service?.mayBeOld, true);
    await story.world.clock.advance(20_000);
    assert.equal(lost.service.mayBeOld, true);
    assert.match(lost.service.issues()[0]?.message ?? '', /Start one that has it/);
    await story.start(story.at(2));
    await story.world.clock.advance(10_000);
    assert.equal(lost.service.mayBeOld, false);
    assert.equal(lost.service.active?.meta.version, 2);
  });

  it('adds, moves and removes the provider, and accepts changes after each step', async () => {
    const story = await Story.bootstrapped(false);
    for (const [round, prefix] of ['/a/', '/b/', '/a/', undefined].entries()) {
      await story.patch(0, withProvider(story, prefix));
      await story.world.clock.advance(500);
      await story.patch(1, { notes: round });
    }
    assert.deepEqual(story.versions(), [9, 9, 9, 9, 0]);
  });

  it('keeps the provider when the new one cannot be reached, and leaves no lock', async () => {
    const story = await Story.bootstrapped();
    story.world.providerFaults = { ...story.world.providerFaults, reach: 'refused' };
    story.at(1).applyProviderFaults(story.world.providerFaults);
    const error = await story.refusal(0, withProvider(story, '/elsewhere/'));
    assert.match(error.message, /new state provider cannot be used/);
    assert.deepEqual(story.versions(), [1, 1, 1, 1, 0]);
    assert.ok(story.instances.every(({ service }) => service?.lock === undefined));
  });

  it('releases the locks of a provider change that one instance rejected while no provider responds to it', async () => {
    const story = await Story.bootstrapped();
    const open = story.world.providerFaults;
    const away = { ...open, reach: 'refused' } as const;
    // Only the last instance to open a client for the new provider finds it unreachable.
    let opened = 0;
    Object.defineProperty(story.world, 'providerFaults', {
      get: () => (++opened === 4 ? away : open),
    });
    await story.world.clock.advance(2000);
    opened = 0;
    for (const instance of story.instances) instance.applyProviderFaults(away);
    await story.refusal(0, withProvider(story, '/elsewhere/'));
    await story.world.clock.advance(30_000);
    assert.deepEqual(story.versions(), [1, 1, 1, 1, 0]);
    assert.ok(story.instances.every(({ service }) => service?.lock === undefined));
  });

  it('moves a disabled instance to the new provider', async () => {
    const story = await Story.bootstrapped();
    await story.patch(0, { topology: story.disabled(3) });
    await story.world.clock.advance(5000);
    await story.patch(0, withProvider(story, '/elsewhere/'));
    await story.world.clock.advance(500);
    await story.patch(0, { notes: 1 });
    await story.world.clock.advance(40_000);
    assert.deepEqual(story.versions(), [4, 4, 4, 4, 0]);
  });

  it('deletes old decisions, and an instance that was down still catches up', async () => {
    const story = await Story.bootstrapped();
    story.at(3).kill();
    const missing = [story.at(3).uuid];
    for (let notes = 0; notes < 40; notes++) await story.patch(0, { notes }, { missing });
    await story.world.clock.advance(40_000);
    const prefix = `${story.world.providerConfig.prefix}config/decision/`;
    assert.equal(story.world.store.list(prefix).entries.length, 32);
    await story.start(story.at(3));
    await story.world.clock.advance(5000);
    assert.deepEqual(story.versions(), [41, 41, 41, 41, 0]);
  });

  it('keeps the lock while the provider is unavailable, and settles the change afterwards', async () => {
    const story = await Story.bootstrapped();
    const away = { ...story.world.providerFaults, reach: 'refused' } as const;
    const { providerFaults } = story.world;
    for (const instance of story.instances) instance.applyProviderFaults(away);
    const error = await story.refusal(0, { a: { x: 1 } });
    assert.equal(error.code, 'CONFIG_UNDECIDED');
    await story.world.clock.advance(30_000);
    assert.ok(story.at(1).service?.lock !== undefined);
    assert.equal(story.at(1).service?.issues()[0]?.topic, 'config_locked');
    for (const instance of story.instances) instance.applyProviderFaults(providerFaults);
    await story.world.clock.advance(20_000);
    assert.ok(story.instances.every((instance) => instance.service?.lock === undefined));
    assert.equal((await story.patch(0, { a: { x: 2 } })).config.version, 2);
  });

  it('restores lost provider data only after all instances have reported their state', async () => {
    const story = await Story.bootstrapped();
    const key = `${story.world.providerConfig.prefix}config/head`;
    story.at(1).kill();
    story.world.store.forget();
    await story.world.clock.advance(20_000);
    assert.equal(story.world.store.get(key), undefined);
    assert.equal(story.at(0).service?.issues()[0]?.topic, 'config_behind');
    await story.start(story.at(1));
    await story.world.clock.advance(20_000);
    assert.ok(story.world.store.get(key) !== undefined);
    assert.equal((await story.patch(0, { a: { x: 1 } })).config.version, 2);
  });

  it('commits a change that locks all instances just after the provider has lost its data', async () => {
    const story = await Story.bootstrapped();
    await story.world.clock.advance(2000);
    story.world.store.forget();
    assert.equal((await story.patch(0, { a: { x: 1 } })).config.version, 2);
  });

  it('keeps a commit that one instance is still installing when the provider loses its data', async (t) => {
    const story = await Story.bootstrapped();
    const { clock, store } = story.world;
    const slow = t.mock.method(
      ConfigStore.prototype,
      'installLock',
      async function (this: ConfigStore, config: ClusterConfig) {
        slow.mock.restore();
        store.forget();
        await clock.sleep(90_000);
        await this.installLock(config);
      },
    );
    void story
      .at(0)
      .service?.patch({ a: 1 }, { author: 'test', message: 'story' })
      .catch(() => undefined);
    await clock.advance(80_000);
    assert.equal(store.get(`${story.world.providerConfig.prefix}config/head`), undefined);
    await clock.advance(40_000);
    assert.deepEqual(story.versions(), [2, 2, 2, 2, 0]);
  });

  it('reports an unreadable config head written by another program, and keeps serving', async () => {
    const story = await Story.bootstrapped();
    const key = `${story.world.providerConfig.prefix}config/head`;
    const good = story.world.store.get(key)?.value ?? assert.fail();
    const put = (value: string): unknown =>
      story.world.store.transact({ compare: [], writes: [{ kind: 'put', key, value }] });
    for (const bad of ['{"v":2,"new":true}', 'no JSON']) {
      put(bad);
      await story.world.clock.advance(20_000);
      const [issue] = story.at(0).service?.issues() ?? [];
      assert.equal(issue?.topic, 'config_behind');
      assert.match(issue.message, /"config\/head" is not one that this version can read/);
      const error = await story.refusal(0, { a: { x: 1 } });
      assert.equal(error.code, 'CONFIG_UNDECIDED');
      assert.deepEqual(story.versions(), [1, 1, 1, 1, 0]);
      assert.equal(story.world.store.get(key)?.value, bad);
      await story.restartAll();
      put(good);
      await story.world.clock.advance(30_000);
      assert.deepEqual(story.at(0).service?.issues(), []);
    }
    assert.equal((await story.patch(0, { a: { x: 2 } })).config.version, 2);
  });

  it('keeps the lock while its decision cannot be read, and settles the change afterwards', async () => {
    const story = await Story.bootstrapped();
    const { store, providerConfig } = story.world;
    void story.at(0).service?.patch({ a: { x: 1 } }, { author: 'test', message: '' });
    await runUntil(story.world.clock, 'a lock', () => story.at(1).service?.lock !== undefined);
    story.at(0).kill();
    const { changeId } = story.at(1).service?.lock?.change ?? assert.fail();
    const key = `${providerConfig.prefix}config/decision/${changeId}`;
    store.transact({ compare: [], writes: [{ kind: 'put', key, value: '{"v":2}' }] });
    await story.world.clock.advance(30_000);
    const [issue] = story.at(1).service?.issues() ?? [];
    assert.equal(issue?.topic, 'config_locked');
    assert.match(issue.message, /is not one that this version can read/);
    store.transact({ compare: [], writes: [{ kind: 'delete', key }] });
    await story.start(story.at(0));
    await story.world.clock.advance(30_000);
    assert.ok(story.instances.every((instance) => instance.service?.lock === undefined));
    assert.equal((await story.patch(1, { a: { x: 3 } })).config.version, 2);
  });

  it('commits only one of two competing first configs', async () => {
    const story = await Story.unconfigured();
    const topology = toSection(story.topologyOf(story.instances));
    const options = { author: 'test', message: '' };
    const rivals = [0, 1].map(
      (index) =>
        story.at(index).service?.patch({ topology, by: { index } }, options) ?? assert.fail(),
    );
    const outcomes = Promise.allSettled(rivals);
    await story.world.clock.advance(30_000);
    const won = (await outcomes).filter((outcome) => outcome.status === 'fulfilled').length;
    assert.ok(won <= 1);
    assert.deepEqual(new Set(story.versions()), new Set([won]));
    assert.ok(story.instances.every((instance) => instance.service?.lock === undefined));
  });
});

describe('ConfigService without a state provider, when an instance is lost', () => {
  const expel = (story: Story): ConfigPatch => {
    const edited = expelInstance(topologyOf(story.at(0).service?.active), story.at(1).uuid);
    return edited.kind === 'edited' ? { topology: toSection(edited.topology) } : assert.fail();
  };

  it('rejects other changes without leaving a lock, until the lost instance is expelled', async () => {
    const story = await Story.bootstrapped(false);
    const lost = story.at(1);
    lost.kill();
    const error = await story.refusal(0, { a: { x: 1 } });
    assert.equal(error.code, 'CONFIG_ABORTED');
    assert.match(error.message, new RegExp(`${lost.name} does not respond.*expel it`));
    assert.ok(story.instances.every(({ service }) => service?.lock === undefined));

    await story.patch(0, expel(story));
    assert.equal((await story.patch(2, { a: { x: 1 } })).config.version, 3);
    // The lost instance returns, and learns that it was expelled.
    await story.start(lost);
    await story.world.clock.advance(5000);
    assert.deepEqual(lost.service?.active, story.at(0).service?.active);
  });

  it('notifies a running instance that it is expelled, even after it was unreachable for a while', async () => {
    for (const silentMs of [3000, 7000]) {
      const story = await Story.bootstrapped(false);
      const { clock, network } = story.world;
      await clock.advance(10_000);
      network.cut(story.at(0).address, story.at(1).address);
      void clock.sleep(silentMs).then(() => network.healCuts());
      const endMs = clock.monotonicMs() + silentMs;
      await story.patch(0, expel(story));
      await clock.advance(Math.max(0, endMs - clock.monotonicMs()) + 2500);
      assert.deepEqual(story.versions(), [2, 2, 2, 2, 0], `silent for ${silentMs} ms`);
    }
  });

  it('counts a rejected state request as a response', async () => {
    const story = await Story.bootstrapped(false);
    const peer = story.at(1);
    const refuse = async (): Promise<never> => {
      throw new ClusterError('REQUEST_INVALID', { message: 'of', field: '' });
    };
    const handlers = peer.service?.handlers() ?? assert.fail();
    story.world.network.listen(peer.address, new Map([...handlers, ['twophase.state', refuse]]));
    assert.equal((await story.patch(0, { a: { x: 1 } })).config.version, 2);
    assert.equal(peer.service?.active?.meta.version, 2);
  });

  it('expels no instance without a majority', async () => {
    const story = await Story.bootstrapped(false);
    for (const index of [1, 2]) story.at(index).kill();
    assert.equal((await story.refusal(0, expel(story))).code, 'CONFIG_ABORTED');
  });
});

describe('a repair without a state provider', () => {
  /** Builds a cluster that is stuck in a config change: instance 3 coordinates it, and dies after the prepare phase. */
  async function locked(): Promise<Story> {
    const story = await Story.bootstrapped(false);
    void story.at(3).service?.patch({ a: { x: 1 } }, { author: 'test', message: '' });
    const areLocked = (): boolean =>
      story.instances.slice(0, 3).every(({ service }) => service?.lock !== undefined);
    await runUntil(story.world.clock, 'all locks', areLocked);
    story.at(3).kill();
    await story.world.clock.advance(60_000);
    assert.match(story.at(0).service?.issues()[0]?.message ?? '', /tonearm repair disable/);
    return story;
  }

  it('commits the locked change, disables the lost instance, and takes it back later', async () => {
    const story = await locked();
    const { lockedChange } = await repair(story, disableStopped, ['i4']);
    assert.equal(lockedChange, 'committed');
    assert.deepEqual(story.at(1).service?.active?.sections['a'], { x: 1 });
    assert.equal((await story.patch(2, { a: { x: 2 } })).config.version, 4);

    await story.start(story.at(3));
    await story.world.clock.advance(30_000);
    await repair(story, enableInstances, ['i4']);
    assert.deepEqual(story.versions(), [5, 5, 5, 5, 0]);
    assert.deepEqual(story.at(3).service?.active, story.at(0).service?.active);
  });

  it('keeps the lock until every lost instance is named, and then needs no majority', async () => {
    const story = await locked();
    story.at(2).kill();
    await assert.rejects(repair(story, disableStopped, ['i4']), { code: 'CONFIG_LOCKED' });
    await assert.rejects(repair(story, disableStopped, ['i4', 'i9']), { code: 'NOT_FOUND' });
    assert.deepEqual(story.versions(), [1, 1, 0, 0, 0]);
    await repair(story, disableStopped, ['i3', 'i4']);
    assert.deepEqual(story.versions(), [3, 3, 0, 0, 0]);
  });
});

describe('ConfigService when its state provider is lost', () => {
  type Moment = 'prepared' | 'decided' | 'installed';
  const members = (story: Story) => story.instances.slice(0, 4);
  const running = (story: Story) => members(story).flatMap(({ service }) => service ?? []);
  const valuesOf = (story: Story) => running(story).map(({ active }) => active?.sections['a']);

  /** Cuts off the clients that are open. Those of a new provider, or of a restarted instance, work. */
  function setProvider(story: Story, reach: 'ok' | 'refused'): void {
    for (const one of story.instances)
      one.applyProviderFaults({ ...story.world.providerFaults, reach });
  }

  /** Loses the provider at this moment of a change. Resolves with the instance that stores, or would store, the decision. */
  async function interrupted(t: TestContext, moment: Moment): Promise<[Story, SimulatedInstance]> {
    const story = await Story.bootstrapped();
    const { clock } = story.world;
    await clock.advance(2000);
    const [decider = assert.fail()] = members(story).toSorted((a, b) => (a.uuid < b.uuid ? -1 : 1));
    const install = t.mock.method(
      ConfigStore.prototype,
      'installLock',
      async function (this: ConfigStore, config: ClusterConfig) {
        install.mock.restore();
        setProvider(story, 'refused');
        if (moment === 'installed') await this.installLock(config);
        decider.kill();
        await new Promise(() => undefined);
      },
    );
    if (moment === 'prepared') {
      install.mock.restore();
      setProvider(story, 'refused');
    }
    void decider.service?.patch({ a: 1 }, { author: 'test', message: '' }).catch(() => undefined);
    await clock.advance(30_000);
    assert.ok(running(story).every(({ lock }) => lock !== undefined));
    return [story, decider];
  }

  async function restartCutOff(story: Story, instance: SimulatedInstance): Promise<void> {
    const { world } = story;
    const calm = world.providerFaults;
    world.providerFaults = { ...calm, reach: 'refused' };
    await story.start(instance);
    await world.clock.advance(3000);
    world.providerFaults = calm;
  }

  const firstRunning = (story: Story): number =>
    story.instances.findIndex(({ isAlive }) => isAlive);
  const move = (story: Story) => withProvider(story, '/elsewhere/', firstRunning(story));

  for (const moment of ['prepared', 'decided'] as const) {
    it(`aborts a change that is only ${moment}, and moves to another provider`, async (t) => {
      const [story, decider] = await interrupted(t, moment);
      if (!decider.isAlive) await restartCutOff(story, decider);
      await story.patch(0, move(story));
      await story.world.clock.advance(2000);
      await story.patch(1, { b: 1 });
      assert.deepEqual(story.versions(), [3, 3, 3, 3, 0]);
      assert.deepEqual(valuesOf(story), [undefined, undefined, undefined, undefined]);
    });
  }

  it('waits for a silent member, and then commits everywhere what that has committed', async (t) => {
    const [story, decider] = await interrupted(t, 'installed');
    await story.refusal(firstRunning(story), move(story));
    assert.ok(running(story).every(({ lock }) => lock !== undefined));
    await restartCutOff(story, decider);
    await story.world.clock.advance(10_000);
    assert.deepEqual(valuesOf(story), [1, 1, 1, 1]);
    await story.patch(0, move(story));
    assert.deepEqual(story.versions(), [3, 3, 3, 3, 0]);
  });

  it('moves on after a repair, with the change that the stopped member may have committed', async (t) => {
    const [story, decider] = await interrupted(t, 'installed');
    const through = firstRunning(story);
    const { lockedChange } = await repair(story, disableStopped, [decider.name], through);
    assert.equal(lockedChange, 'committed');
    await story.patch(through, move(story));
    assert.deepEqual(valuesOf(story), [1, 1, 1]);
    await restartCutOff(story, decider);
    await story.world.clock.advance(40_000);
    assert.deepEqual(story.versions(), [4, 4, 4, 4, 0]);
  });

  it('ignores the decision of a provider that returns after the instances have aborted the change', async (t) => {
    const [story, decider] = await interrupted(t, 'decided');
    await restartCutOff(story, decider);
    const { world } = story;
    const calm = world.providerFaults;
    world.providerFaults = { ...calm, reach: 'refused' };
    assert.match(
      (await story.refusal(0, move(story))).message,
      /new state provider cannot be used/,
    );
    world.providerFaults = calm;
    setProvider(story, 'ok');
    await world.clock.advance(5000);
    await story.patch(0, { b: 1 });
    assert.deepEqual(story.versions(), [2, 2, 2, 2, 0]);
    assert.deepEqual(valuesOf(story), [undefined, undefined, undefined, undefined]);
  });

  it('keeps the promise to ignore the provider across a restart', async (t) => {
    const [story, decider] = await interrupted(t, 'decided');
    const { clock } = story.world;
    const one = story.at(firstRunning(story));
    const body = { changeId: one.service!.lock!.change.changeId, withoutProvider: true };
    const detached = callOwn(one.service!.handlers(), configMethods.abort, body);
    assert.equal((await runUntilSettled(clock, 'the detachment', detached)).isDetached, true);
    one.kill();
    await story.start(one);
    await clock.advance(30_000);
    assert.equal(one.service?.active?.meta.version, 1);
    await story.start(decider);
    await clock.advance(10_000);
    assert.equal(new Set(valuesOf(story)).size, 1);
    assert.ok(running(story).every(({ lock }) => lock === undefined));
  });

  it('settles a lock that it finds at startup without waiting for the coordinator', async (t) => {
    const [story] = await interrupted(t, 'prepared');
    story.at(1).kill();
    await story.start(story.at(1));
    await story.world.clock.advance(2000);
    assert.equal(story.at(1).service?.lock, undefined);
  });
});
