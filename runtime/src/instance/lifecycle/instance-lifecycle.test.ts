import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { buildConfig } from '../../config/core/apply-patch.ts';
import type { ClusterConfig } from '../../contract/cluster-config.ts';
import type { Json } from '../../contract/json.ts';
import { TaskRegistry } from '../../foundation/async/task-registry.ts';
import { silentLogger } from '../../foundation/logger.ts';
import { defineRole, type RoleDefinition } from '../../roles/api/define-role.ts';
import type { RoleContext } from '../../roles/api/role-context.ts';
import { RoleHost } from '../../roles/role-host.ts';
import { WorkProgress } from '../../storage/work-progress.ts';
import { SimulatedClock } from '../../testing/simulated-clock.ts';
import { InstanceLifecycle } from './instance-lifecycle.ts';

const CLUSTER = '11111111-1111-4111-a111-111111111111';
const SET = 'dddddddd-dddd-4ddd-addd-dddddddddddd';
const OWN = 'aaaaaaaa-aaaa-4aaa-aaaa-aaaaaaaaaaaa';

/** Builds a config in which this instance is a member, is expelled, or is not listed. */
function configAt(version: number, server: 'joined' | 'expelled' | 'unknown'): ClusterConfig {
  const own: Json =
    server === 'expelled'
      ? 'expelled'
      : { uri: 'a:1', http_uri: 'a:2', alias: 'a', replicaset_uuid: SET };
  const topology = {
    servers: server === 'unknown' ? {} : { [OWN]: own },
    replicasets: { [SET]: { alias: 'set', roles: ['app'], failover_priority: [OWN] } },
  };
  return buildConfig(
    { app: { version }, topology },
    {
      base: { version: version - 1, checksum: '' },
      changeId: '',
      clusterUuid: CLUSTER,
      author: '',
      message: '',
      time: '',
    },
  );
}

class Fixture {
  readonly clock = new SimulatedClock();
  readonly happened: string[] = [];
  readonly failed: unknown[] = [];
  /** The states that `onState` has reported, in order. */
  readonly states: string[] = [];
  /** The state at each call of `beforeReady`. */
  readonly statesBeforeReady: string[] = [];
  readonly tasks = new TaskRegistry(silentLogger, (name, error) => this.failed.push(name, error));
  active: ClusterConfig | undefined;
  isWritable = false;
  hasFollowed = false;
  isReplacingData = false;
  readonly progress = new WorkProgress();
  readonly #init: Pick<RoleDefinition, 'init'>;
  /** While one of these is set, the role, the storage or the routes fail with that message. */
  roleFault: string | undefined;
  openFault: string | undefined;
  routeFault: string | undefined;
  /** How long the role takes to apply on a leader. */
  leaderMs = 0;
  readonly lifecycle: InstanceLifecycle;

  constructor(active?: ClusterConfig, init: Pick<RoleDefinition, 'init'> = {}) {
    this.#init = init;
    this.active = active;
    const replicaSet = {
      open: async () => {
        this.happened.push('open');
        if (this.openFault !== undefined) throw new Error(this.openFault);
      },
      run: () => void this.happened.push('run'),
      configure: async ({ meta }: ClusterConfig) =>
        void this.happened.push(`configure ${meta.version}`),
    };
    this.lifecycle = new InstanceLifecycle({
      uuid: OWN,
      clock: this.clock,
      logger: silentLogger,
      tasks: this.tasks,
      progress: this.progress,
      roles: this.#roles(),
      activeConfig: () => this.active,
      join: (uuid) => {
        this.happened.push(uuid === SET ? 'join' : `join ${uuid}`);
        const isWritable = (): boolean => this.isWritable;
        const hasFollowed = (): boolean => this.hasFollowed;
        const isReplacingData = (): boolean => this.isReplacingData;
        return {
          ...replicaSet,
          get isReplacingData() {
            return isReplacingData();
          },
          get hasFollowed() {
            return hasFollowed();
          },
          get isWritable() {
            return isWritable();
          },
        };
      },
      onState: (state) => void this.states.push(state),
      beforeReady: () => void this.statesBeforeReady.push(this.lifecycle.state.name),
      onRolesApplied: async () => {
        if (this.routeFault !== undefined) throw new Error(this.routeFault);
      },
      onExpelled: ({ meta }) => void this.happened.push(`expelled by ${meta.version}`),
    });
  }

  #roles(): RoleHost {
    const app = defineRole({
      name: 'app',
      ...this.#init,
      validateConfig: () => {
        if (this.roleFault === 'validate') throw new Error('not like this');
      },
      applyConfig: async (_context, config, { isLeader }) => {
        const { version } = config as { version: number };
        this.happened.push(`apply ${version}${isLeader ? ' as leader' : ''}`);
        if (this.roleFault === 'apply') throw new Error('not now');
        if (isLeader && this.leaderMs > 0) await this.clock.sleep(this.leaderMs);
      },
    });
    return new RoleHost({
      roles: [app],
      clock: this.clock,
      logger: silentLogger,
      makeContext: (scope) => ({ signal: scope.signal }) as RoleContext,
    });
  }

  async commit(config: ClusterConfig): Promise<void> {
    this.active = config;
    await this.lifecycle.committed(config);
  }

  /** Returns the state, the error, and the events since the last call. */
  look(): readonly [string, string | null, string] {
    const { name, error } = this.lifecycle.state;
    return [name, error, this.happened.splice(0).join(', ')];
  }
}

describe('InstanceLifecycle, starting', () => {
  it('waits unconfigured, and boots with the first config', async () => {
    const fixture = new Fixture();
    await fixture.lifecycle.start();
    assert.deepEqual(fixture.look(), ['Unconfigured', null, '']);
    await fixture.commit(configAt(1, 'joined'));
    assert.deepEqual(fixture.look(), ['RolesConfigured', null, 'join, open, run, apply 1']);
  });

  it('restarts with the config on its disk', async () => {
    const fixture = new Fixture(configAt(3, 'joined'));
    await fixture.lifecycle.start();
    assert.deepEqual(fixture.look(), ['RolesConfigured', null, 'join, open, run, apply 3']);
    assert.deepEqual(fixture.states, [
      'ConfigFound',
      'ConfigLoaded',
      'RecoveringSnapshot',
      'ConnectingFullmesh',
      'BoxConfigured',
      'ConfiguringRoles',
      'RolesConfigured',
    ]);
  });

  it('calls beforeReady once, before the roles first count as applied', async () => {
    const fixture = new Fixture(configAt(1, 'joined'));
    fixture.roleFault = 'apply';
    await fixture.lifecycle.start();
    assert.deepEqual(fixture.statesBeforeReady, []);
    fixture.roleFault = undefined;
    for (const version of [2, 3]) await fixture.commit(configAt(version, 'joined'));
    assert.equal(fixture.lifecycle.state.name, 'RolesConfigured');
    assert.deepEqual(fixture.statesBeforeReady, ['ConfiguringRoles']);
  });

  it('does not boot with a config that does not list it, or that its roles reject', async () => {
    const stranger = new Fixture(configAt(3, 'unknown'));
    await stranger.lifecycle.start();
    const reason = 'the cluster config in the data directory does not name this instance';
    assert.deepEqual(stranger.look(), ['InitError', reason, '']);
    const refusing = new Fixture(configAt(3, 'joined'));
    refusing.roleFault = 'validate';
    await refusing.lifecycle.start();
    const refusal = 'role "app" refuses the config: not like this';
    assert.deepEqual(refusing.look(), ['InitError', refusal, '']);
  });

  it('shuts down if the config on its disk has expelled it', async () => {
    const fixture = new Fixture(configAt(3, 'expelled'));
    await fixture.lifecycle.start();
    const reason = 'this instance was expelled from the cluster';
    assert.deepEqual(fixture.look(), ['InitError', reason, 'expelled by 3']);
  });

  it('stays reachable when its storage cannot be opened, and runs no role', async () => {
    const fixture = new Fixture(configAt(3, 'joined'));
    fixture.openFault = 'log 1 is damaged';
    await fixture.lifecycle.start();
    assert.deepEqual(fixture.look(), ['BootError', 'log 1 is damaged', 'join, open']);
  });
});

describe('InstanceLifecycle, running', () => {
  async function running(): Promise<Fixture> {
    const fixture = new Fixture(configAt(1, 'joined'));
    await fixture.lifecycle.start();
    fixture.look();
    return fixture;
  }

  it('configures the replica set, then the roles, at every change', async () => {
    const fixture = await running();
    await fixture.commit(configAt(2, 'joined'));
    assert.deepEqual(fixture.look(), ['RolesConfigured', null, 'configure 2, apply 2']);
  });

  it('configures leadership while a role is busy, because the role may be waiting for a leader', async () => {
    const fixture = await running();
    fixture.isWritable = true;
    fixture.leaderMs = 5000;
    const second = fixture.commit(configAt(2, 'joined'));
    await fixture.clock.advance(1);
    const third = fixture.commit(configAt(3, 'joined'));
    await fixture.clock.advance(1);
    assert.equal(fixture.look()[2], 'configure 2, apply 2 as leader, configure 3');
    await fixture.clock.advance(10_000);
    await Promise.all([second, third]);
    assert.deepEqual(fixture.look(), ['RolesConfigured', null, 'apply 3 as leader']);
  });

  it('applies only the newest of several simultaneous changes', async () => {
    const fixture = await running();
    const [second, third] = [configAt(2, 'joined'), configAt(3, 'joined')];
    fixture.active = third;
    await Promise.all([fixture.lifecycle.committed(second), fixture.lifecycle.committed(third)]);
    assert.deepEqual(fixture.look(), ['RolesConfigured', null, 'configure 3, apply 3']);
  });

  it('shuts down when a change expels it, without applying that change', async () => {
    const fixture = await running();
    await fixture.commit(configAt(2, 'expelled'));
    assert.deepEqual(fixture.look(), ['RolesConfigured', null, 'expelled by 2']);
  });

  it('applies its roles once when it becomes the leader', async () => {
    const fixture = await running();
    fixture.isWritable = true;
    fixture.lifecycle.leadershipChanged();
    fixture.lifecycle.leadershipChanged();
    await fixture.clock.advance(1);
    assert.deepEqual(fixture.look(), ['RolesConfigured', null, 'apply 1 as leader']);
  });

  it('enters an error state if its roles delay a new leader for over a minute, but not twice in a row', async () => {
    const fixture = await running();
    const lead = async (isWritable: boolean): Promise<void> => {
      fixture.isWritable = isWritable;
      fixture.lifecycle.leadershipChanged();
      await fixture.clock.advance(1);
    };
    const seen: string[] = [];
    for (const leaderMs of [70_000, 70_000, 1000, 70_000]) {
      fixture.leaderMs = leaderMs;
      await lead(true);
      await fixture.clock.advance(59_000);
      seen.push(fixture.lifecycle.state.name);
      await fixture.clock.advance(2000);
      seen.push(fixture.lifecycle.state.name);
      await fixture.clock.advance(10_000);
      assert.equal(fixture.lifecycle.state.name, 'RolesConfigured');
      await lead(false);
    }
    const [applying, done] = ['ConfiguringRoles', 'RolesConfigured'];
    const left = [applying, 'OperationError'];
    assert.deepEqual(seen, [...left, applying, applying, done, done, ...left]);
  });

  it('enters no error state while a serving leader is slow to apply a change', async () => {
    const fixture = await running();
    fixture.isWritable = true;
    await fixture.commit(configAt(2, 'joined'));
    fixture.leaderMs = 200_000;
    const committed = fixture.commit(configAt(3, 'joined'));
    await fixture.clock.advance(100_000);
    assert.equal(fixture.lifecycle.state.name, 'ConfiguringRoles');
    await fixture.clock.advance(100_000);
    await committed;
    assert.equal(fixture.lifecycle.state.name, 'RolesConfigured');
  });

  it('retries while a role fails, and recovers when it succeeds', async () => {
    const fixture = await running();
    fixture.roleFault = 'apply';
    await fixture.commit(configAt(2, 'joined'));
    const error = 'Role "app" failed: not now';
    assert.deepEqual(fixture.look(), ['OperationError', error, 'configure 2, apply 2']);
    await fixture.clock.advance(500);
    assert.deepEqual(fixture.look(), ['OperationError', error, 'apply 2']);
    fixture.roleFault = undefined;
    await fixture.clock.advance(1000);
    assert.deepEqual(fixture.look(), ['RolesConfigured', null, 'apply 2']);
    await fixture.clock.advance(10_000);
    assert.deepEqual(fixture.look(), ['RolesConfigured', null, '']);
    assert.deepEqual(fixture.failed, []);
  });

  it('backs off between retries, and resets the delay at every change', async () => {
    const fixture = await running();
    fixture.roleFault = 'apply';
    await fixture.commit(configAt(2, 'joined'));
    fixture.look();
    for (const pauseMs of [500, 1000, 2000, 2000]) {
      await fixture.clock.advance(pauseMs - 1);
      assert.equal(fixture.look()[2], '');
      await fixture.clock.advance(1);
      assert.equal(fixture.look()[2], 'apply 2');
    }
    await fixture.commit(configAt(3, 'joined'));
    fixture.look();
    await fixture.clock.advance(500);
    assert.equal(fixture.look()[2], 'apply 3');
  });

  it('serves from the first success to the next failure, including while it applies a change', async () => {
    const fixture = new Fixture(configAt(1, 'joined'));
    fixture.roleFault = 'apply';
    await fixture.lifecycle.start();
    const served = [fixture.lifecycle.serves];
    for (const fault of [undefined, 'apply']) {
      fixture.roleFault = fault;
      await fixture.commit(configAt(2, 'joined'));
      served.push(fixture.lifecycle.serves);
    }
    assert.deepEqual(served, [false, true, false]);
  });

  it('does not multiply its retries when the config changes while a role fails', async () => {
    const fixture = await running();
    fixture.roleFault = 'apply';
    for (const version of [2, 3, 4]) await fixture.commit(configAt(version, 'joined'));
    fixture.look();
    await fixture.clock.advance(500);
    await fixture.clock.advance(1000);
    assert.deepEqual(fixture.look()[2], 'apply 4, apply 4');
  });

  it('keeps running when the routes of its roles cannot be served, and tries again', async () => {
    const fixture = await running();
    fixture.routeFault = "Method 'GET' already declared for route '/a'";
    await fixture.commit(configAt(2, 'joined'));
    const error = fixture.routeFault;
    assert.deepEqual(fixture.look(), ['OperationError', error, 'configure 2, apply 2']);
    fixture.routeFault = undefined;
    await fixture.clock.advance(500);
    assert.deepEqual(fixture.look(), ['RolesConfigured', null, '']);
    assert.deepEqual(fixture.failed, []);
  });

  it('applies nothing after it has begun to stop', async () => {
    const fixture = await running();
    await fixture.lifecycle.stop();
    await fixture.commit(configAt(2, 'joined'));
    assert.deepEqual(fixture.look(), ['RolesConfigured', null, '']);
  });
});

describe('InstanceLifecycle, preparing config changes', () => {
  it('may prepare when unconfigured or running, but not before the start or after a failed one', async () => {
    const fixture = new Fixture();
    const said = [fixture.lifecycle.mayPrepare()?.message];
    await fixture.lifecycle.start();
    said.push(fixture.lifecycle.mayPrepare()?.message);
    await fixture.commit(configAt(1, 'joined'));
    said.push(fixture.lifecycle.mayPrepare()?.message);
    const broken = new Fixture();
    broken.active = configAt(1, 'joined');
    broken.lifecycle.fail('instance.json is damaged');
    said.push(broken.lifecycle.mayPrepare()?.message);
    const when = 'It can take part in config changes once its roles are running.';
    assert.deepEqual(said, [
      `Instance ${OWN} is in state starting. ${when}`,
      undefined,
      undefined,
      `Instance a is in state InitError: instance.json is damaged. ${when}`,
    ]);
  });
});

describe('InstanceLifecycle, with an init that takes isLeader', () => {
  async function start(): Promise<{ fixture: Fixture; seen: boolean[] }> {
    const seen: boolean[] = [];
    const fixture = new Fixture(configAt(1, 'joined'), {
      init: (_context, { isLeader }) => void seen.push(isLeader),
    });
    void fixture.lifecycle.start();
    await fixture.clock.advance(5000);
    assert.deepEqual([fixture.lifecycle.state.name, seen], ['ConfiguringRoles', []]);
    return { fixture, seen };
  }

  for (const [outcome, isLeader] of [
    ['isWritable', true],
    ['hasFollowed', false],
  ] as const) {
    it(`calls it once, with ${isLeader}, after the election`, async () => {
      const { fixture, seen } = await start();
      fixture[outcome] = true;
      fixture.lifecycle.leadershipChanged();
      await fixture.clock.advance(100);
      assert.deepEqual([fixture.lifecycle.state.name, seen], ['RolesConfigured', [isLeader]]);
    });
  }

  it('starts the role as a follower when no leader is elected', async () => {
    const { fixture, seen } = await start();
    await fixture.clock.advance(16_000);
    assert.deepEqual([fixture.lifecycle.state.name, seen], ['RolesConfigured', [false]]);
  });

  it('stops without starting the role', async () => {
    const { fixture, seen } = await start();
    const stopping = fixture.lifecycle.stop();
    await fixture.clock.advance(100);
    await stopping;
    assert.deepEqual([seen, fixture.failed], [[], []]);
  });
});

describe('InstanceLifecycle, during long work', () => {
  it('starts the roles after a join, and takes part in config changes meanwhile', async () => {
    const fixture = new Fixture(configAt(1, 'joined'));
    fixture.isReplacingData = true;
    await fixture.lifecycle.start();
    await fixture.clock.advance(1000);
    assert.equal(fixture.lifecycle.mayPrepare(), undefined);
    await fixture.commit(configAt(2, 'joined'));
    assert.deepEqual(fixture.look(), ['ConfiguringRoles', null, 'join, open, run, configure 2']);
    fixture.isReplacingData = false;
    await fixture.clock.advance(1000);
    assert.deepEqual(fixture.look(), ['RolesConfigured', null, 'apply 2']);
  });

  it('reports the failure of a running role only if it outlasts the join', async () => {
    const fixture = new Fixture(configAt(1, 'joined'));
    await fixture.lifecycle.start();
    fixture.isReplacingData = true;
    fixture.roleFault = 'apply';
    await fixture.commit(configAt(2, 'joined'));
    await fixture.clock.advance(1000);
    assert.deepEqual(
      [fixture.states.includes('OperationError'), fixture.lifecycle.serves],
      [false, false],
    );
    fixture.isReplacingData = false;
    await fixture.clock.advance(1000);
    assert.equal(fixture.lifecycle.state.name, 'OperationError');
  });

  it('gives a new leader time for as long as its index build advances', async () => {
    const fixture = new Fixture(configAt(1, 'joined'));
    await fixture.lifecycle.start();
    using work = fixture.progress.begin('index build');
    [fixture.isWritable, fixture.leaderMs] = [true, 1_000_000];
    fixture.lifecycle.leadershipChanged();
    for (let done = 1; done <= 4; done++) {
      work.advance(done, 10);
      await fixture.clock.advance(50_000);
    }
    assert.equal(fixture.lifecycle.state.name, 'ConfiguringRoles');
    await fixture.clock.advance(120_000);
    assert.equal(fixture.lifecycle.state.name, 'OperationError');
  });
});
