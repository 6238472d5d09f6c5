import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { topologyOf } from '@tonearm/runtime/internal/config';
import type {
  ChangeState,
  ClusterConfig,
  FinishRequest,
  PrepareAnswer,
  PrepareRequest,
} from '@tonearm/runtime/internal/contract';
import { silentLogger } from '@tonearm/runtime/internal/foundation';
import { SimulatedClock } from '@tonearm/runtime/testing';
import type { LastChange } from '../core/snapshot.ts';
import { type AdminApi, AdminApiError, type AdminTarget } from '../ports/admin-api.ts';
import { ChangeDriver, type ChangeRequest, patchBetween } from './change-driver.ts';

const A = '0f000000-0000-4000-8000-00000000000a';
const B = '0f000000-0000-4000-8000-00000000000b';
const SET = '0f000000-0000-4000-8000-0000000000ff';
const CLUSTER = '0f000000-0000-4000-8000-000000000001';

/**
 * Two fake instances that share the commit or abort decision of each change, as they would through a state provider.
 */
class Instances implements AdminApi {
  readonly silent = new Set<string>();
  /** These instances respond to the first query, and to nothing after it. */
  readonly dying = new Set<string>();
  readonly calls: string[] = [];
  readonly decisions = new Map<string, 'committed' | 'aborted'>();
  readonly configs = new Map<string, ClusterConfig>();
  readonly prepared = new Map<string, PrepareRequest>();
  refusal: { readonly code: string; readonly message: string } | undefined;
  /** The operator dies after this many commits have been answered. */
  commitsMax = Number.POSITIVE_INFINITY;

  async prepare(target: AdminTarget, request: PrepareRequest): Promise<PrepareAnswer> {
    const name = this.#reach(target, 'prepare');
    const { changeId } = request.change;
    const decision = this.decisions.get(changeId);
    if (decision === 'committed' && request.full !== undefined)
      this.configs.set(name, request.full);
    if (decision !== undefined) {
      return { kind: 'decided', decision: decision === 'committed' ? 'commit' : 'abort' };
    }
    if (this.refusal !== undefined) return { kind: 'refused', refusal: this.refusal };
    if (request.full === undefined)
      return { kind: 'base-differs', has: { version: 0, checksum: '' } };
    this.prepared.set(name, request);
    return { kind: 'prepared' };
  }

  async commit(target: AdminTarget, { changeId }: FinishRequest): Promise<ChangeState> {
    if (this.commitsMax === 0) throw new AdminApiError('UNREACHABLE', 'cut off');
    this.commitsMax -= 1;
    const name = this.#reach(target, 'commit');
    if (!this.decisions.has(changeId)) this.decisions.set(changeId, 'committed');
    const full = this.prepared.get(name)?.full;
    if (full !== undefined) this.configs.set(name, full);
    this.prepared.delete(name);
    return this.#state(name, changeId);
  }

  async abort(target: AdminTarget, { changeId }: FinishRequest): Promise<ChangeState> {
    const name = this.#reach(target, 'abort');
    if (!this.decisions.has(changeId)) this.decisions.set(changeId, 'aborted');
    this.prepared.delete(name);
    return this.#state(name, changeId);
  }

  async changeState(target: AdminTarget, changeId: string): Promise<ChangeState> {
    return this.#state(this.#reach(target, 'state'), changeId);
  }

  status = unused;
  roles = unused;
  spaces = unused;
  config = unused;
  promote = unused;
  expelled = unused;

  #reach({ address }: AdminTarget, call: string): string {
    const name = address.slice(0, 1);
    const isSilent = this.silent.has(name) || (this.dying.has(name) && call !== 'state');
    if (isSilent) throw new AdminApiError('UNREACHABLE', `${name} does not respond`);
    if (call !== 'state') this.calls.push(`${call} ${name}`);
    return name;
  }

  #state(name: string, changeId: string): ChangeState {
    const config = this.configs.get(name)?.meta ?? { version: 0, checksum: '' };
    return {
      changeId,
      state: this.decisions.get(changeId) ?? (this.prepared.has(name) ? 'prepared' : 'unknown'),
      reason: '',
      config: { version: config.version, checksum: config.checksum },
    };
  }
}

function unused(): never {
  throw new Error('the driver has no use for it');
}

function requestFor(sections: Readonly<Record<string, never>> = {}): ChangeRequest {
  const server = (name: string) => ({
    uri: `${name}:3301`,
    http_uri: `${name}:8081`,
    alias: name,
    replicaset_uuid: SET,
  });
  const topology = topologyOf({
    sections: {
      topology: {
        servers: { [A]: server('a'), [B]: server('b') },
        replicasets: { [SET]: { alias: 'set', failover_priority: [A, B] } },
      },
    },
  });
  return {
    key: 'data/employees',
    clusterUuid: CLUSTER,
    active: undefined,
    roles: [],
    action: {
      kind: 'change',
      wish: 'wish',
      sections: { ...sections, topology: JSON.parse(JSON.stringify(topology)) as never },
      targets: [
        { uuid: A, name: 'a', address: 'a:1' },
        { uuid: B, name: 'b', address: 'b:1' },
      ],
      missing: [],
      locks: [],
      message: 'test',
    },
  };
}

interface World {
  readonly instances: Instances;
  readonly clock: SimulatedClock;
  readonly driver: ChangeDriver;
}

function build(instances = new Instances()): World {
  const clock = new SimulatedClock();
  const driver = new ChangeDriver({ admin: instances, clock, logger: silentLogger });
  return { instances, clock, driver };
}

async function drive({ driver, clock }: World, request = requestFor()): Promise<LastChange> {
  let outcome: LastChange | undefined;
  void driver.drive(request, new AbortController().signal).then((ended) => {
    outcome = ended;
  });
  for (let i = 0; outcome === undefined && i < 500; i++) {
    if (!(await clock.next())) await new Promise((resolve) => setImmediate(resolve));
  }
  return outcome ?? assert.fail('the driver did not end');
}

function versions({ instances }: World): readonly (number | undefined)[] {
  return ['a', 'b'].map((name) => instances.configs.get(name)?.meta.version);
}

describe('ChangeDriver', () => {
  it('commits a change on all instances, and lets one decide before the others are told', async () => {
    const world = build();
    assert.deepEqual(await drive(world), { kind: 'committed', wish: 'wish' });
    assert.deepEqual(versions(world), [1, 1]);
    const order = world.instances.calls.filter((call) => !call.startsWith('prepare'));
    assert.deepEqual(order, ['commit a', 'commit b']);
  });

  it("continues the previous operator's change after a restart", async () => {
    const world = build();
    world.instances.commitsMax = 1;
    assert.equal((await drive(world)).kind, 'committed');
    assert.deepEqual(versions(world), [1, undefined]);
    world.instances.commitsMax = Number.POSITIVE_INFINITY;
    const next = build(world.instances);
    assert.deepEqual(await drive(next), { kind: 'committed', wish: 'wish' });
    assert.deepEqual(versions(next), [1, 1]);
    assert.equal(next.instances.decisions.size, 1);
  });

  it('reports why an instance rejects a change, and leaves no lock', async () => {
    const world = build();
    world.instances.refusal = { code: 'CONFIG_INVALID', message: 'limit.max is no number.' };
    assert.deepEqual(await drive(world), {
      kind: 'refused',
      wish: 'wish',
      message: 'limit.max is no number.',
    });
    assert.deepEqual([versions(world), world.instances.prepared.size], [[undefined, undefined], 0]);
  });

  it('remembers all rejected changes until one is committed', async () => {
    const world = build();
    const request = requestFor();
    const driveDesiredChange = async (wish: string): Promise<readonly string[]> => {
      await drive(world, { ...request, action: { ...request.action, wish } });
      return world.driver.rejectedChanges(request.key).map((one) => one.wish);
    };
    world.instances.refusal = { code: 'CONFIG_INVALID', message: 'no' };
    await driveDesiredChange('all');
    assert.deepEqual(await driveDesiredChange('a part'), ['all', 'a part']);
    world.instances.refusal = undefined;
    assert.deepEqual(await driveDesiredChange('another part'), []);
  });

  it('aborts when an instance does not prepare in time, and retries with another ID', async () => {
    const world = build();
    world.instances.dying.add('b');
    const outcome = await drive(world);
    assert.equal(outcome.kind, 'aborted');
    assert.deepEqual([...world.instances.decisions.values()], ['aborted']);
    world.instances.dying.clear();
    await world.clock.advance(60_000);
    assert.deepEqual(await drive(world), { kind: 'committed', wish: 'wish' });
    assert.deepEqual([...world.instances.decisions.values()], ['aborted', 'committed']);
    assert.deepEqual(versions(world), [1, 1]);
  });

  it('ends its backoff as soon as the lock that blocked a change is released', async () => {
    const world = build();
    const request = requestFor();
    const driveBeside = async (...locks: string[]): Promise<string> =>
      (await drive(world, { ...request, action: { ...request.action, locks } })).kind;
    world.instances.refusal = { code: 'CONFIG_LOCKED', message: 'Another change is prepared.' };
    assert.equal(await driveBeside('another'), 'aborted');
    world.instances.refusal = undefined;
    assert.equal(await driveBeside('another'), 'aborted');
    assert.equal(await driveBeside(), 'committed');
  });

  it('locks no instance while one is unresponsive and there is no state provider', async () => {
    const world = build();
    world.instances.silent.add('b');
    assert.match(JSON.stringify(await drive(world)), /"aborted".*no response from b:1/);
    assert.deepEqual(world.instances.calls, []);
  });

  it('starts no change while an instance stays silent, and starts it as soon as that responds', async () => {
    const world = build();
    const first = requestFor();
    const provider = { kind: 'etcd', endpoints: ['http://127.0.0.1:2379'], prefix: '/a/' };
    const failover = { mode: 'stateful', state_provider: provider };
    const topology = { ...(first.action.sections['topology'] as object), failover };
    await drive(world, { ...first, action: { ...first.action, sections: { topology } } });
    const active = world.instances.configs.get('a');
    const sections = { ...active?.sections, note: 'new' };
    const action = { ...first.action, sections, targets: first.action.targets.slice(0, 1) };
    world.instances.calls.length = 0;
    world.instances.silent.add('b');
    assert.match(
      JSON.stringify(await drive(world, { ...first, active, action })),
      /waits.* b:8081/,
    );
    assert.equal(world.instances.calls.length, 0);
    world.instances.silent.clear();
    assert.equal((await drive(world, { ...first, active, action })).kind, 'committed');
  });

  it('does not retry an aborted change immediately', async () => {
    const world = build();
    world.instances.dying.add('b');
    const first = await drive(world);
    const { length } = world.instances.calls;
    assert.deepEqual(await drive(world), first);
    assert.equal(world.instances.calls.length, length);
    assert.deepEqual(world.driver.lastChange('data/employees'), first);
  });

  it('rejects an invalid config without asking any instance', async () => {
    const world = build();
    const request = requestFor();
    const action = { ...request.action, sections: {} };
    assert.equal((await drive(world, { ...request, action })).kind, 'refused');
    assert.deepEqual(world.instances.calls, []);
  });
});

describe('patchBetween', () => {
  it('lists the added, changed and removed sections', () => {
    const from = { same: { a: 1 }, other: { a: 1 }, gone: 'text', value: { a: 1 } };
    const to = { same: { a: 1 }, other: { a: 2 }, added: [1], value: 'text' };
    assert.deepEqual(patchBetween(from, to), {
      gone: null,
      other: { a: 2 },
      added: [1],
      'value.yml': null,
      value: 'text',
    });
  });
});
