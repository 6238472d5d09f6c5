/**
 * Runs instances with the real `ConfigService` on a seeded simulation of the clock, network, disks and state provider.
 * This file only starts, kills and connects the instances, and has no protocol logic.
 */

import { CONFIG_TIMINGS, ConfigService } from '../../../runtime/src/config/config-service.ts';
import type { ParticipantRules } from '../../../runtime/src/config/core/two-phase/participant-state.ts';
import type { StateProviderConfig } from '../../../runtime/src/contract/cluster-config.ts';
import { TaskRegistry } from '../../../runtime/src/foundation/async/task-registry.ts';
import { silentLogger } from '../../../runtime/src/foundation/logger.ts';
import { SimulatedDisk } from '../../../runtime/src/test-doubles/simulated/simulated-disk.ts';
import { SimulatedNetwork } from '../../../runtime/src/test-doubles/simulated/simulated-peers.ts';
import {
  type ProviderFaults,
  SimulatedStateProvider,
} from '../../../runtime/src/test-doubles/simulated/simulated-state-provider.ts';
import { SimulatedStore } from '../../../runtime/src/test-doubles/simulated/simulated-store.ts';
import { SeededRandom } from '../../../runtime/src/testing/seeded-random.ts';
import { SimulatedClock } from '../../../runtime/src/testing/simulated-clock.ts';
import { SimulatedProcess } from '../simulated-process.ts';

export const CALM_PROVIDER: ProviderFaults = {
  reach: 'ok',
  delayMs: 4,
  loseRequest: 0,
  loseReply: 0,
};

export interface ConfigWorldOptions {
  readonly seed: number;
  readonly rules: ParticipantRules;
  readonly onFailure: (reason: string) => void;
  /** The number of instances. Default: three to seven, chosen by the seed. */
  readonly instanceCount?: number;
}

export class ConfigWorld {
  readonly random: SeededRandom;
  readonly clock = new SimulatedClock({ isAlone: true });
  readonly store = new SimulatedStore();
  readonly network: SimulatedNetwork;
  readonly clusterUuid: string;
  readonly instances: readonly SimulatedInstance[];
  readonly rules: ParticipantRules;
  readonly onFailure: (reason: string) => void;
  providerFaults: ProviderFaults = CALM_PROVIDER;

  constructor(options: ConfigWorldOptions) {
    this.random = new SeededRandom(options.seed);
    this.rules = options.rules;
    this.onFailure = options.onFailure;
    this.network = new SimulatedNetwork({ clock: this.clock, random: this.random });
    this.clusterUuid = uuid(this.random);
    const count = options.instanceCount ?? 3 + this.random.integer(5);
    this.instances = Array.from(
      { length: count },
      (_, index) => new SimulatedInstance(this, index),
    );
  }

  get providerConfig(): StateProviderConfig {
    return { kind: 'etcd', endpoints: ['http://etcd:2379'], prefix: '/simulated' };
  }
}

export class SimulatedInstance {
  readonly name: string;
  readonly uuid: string;
  readonly address: string;
  readonly disk: SimulatedDisk;
  process: SimulatedProcess | undefined;
  service: ConfigService | undefined;
  readonly #world: ConfigWorld;
  #providers: SimulatedStateProvider[] = [];

  constructor(world: ConfigWorld, index: number) {
    this.#world = world;
    this.name = `i${index + 1}`;
    this.uuid = uuid(world.random);
    this.address = `${this.name}:8081`;
    this.disk = new SimulatedDisk({ clock: world.clock, random: world.random });
  }

  get isAlive(): boolean {
    return this.process?.isAlive === true;
  }

  /**
   * Starts a process, and resolves once its config service is open. If the process is killed before that, the promise
   * stays pending forever.
   */
  async start(): Promise<void> {
    const world = this.#world;
    const process = new SimulatedProcess(() => this.#onKill());
    this.process = process;
    const clock = process.clock(world.clock);
    const tasks = new TaskRegistry(silentLogger, (name, error) => {
      if (process.isAlive) world.onFailure(`${this.name}: task "${name}" failed: ${String(error)}`);
    });
    const service = new ConfigService({
      uuid: this.uuid,
      clusterUuid: world.clusterUuid,
      disk: process.disk(this.disk.mount()),
      peers: process.peers(world.network.peersFor(this.address)),
      clock,
      random: world.random,
      logger: silentLogger,
      tasks,
      hooks: {
        mayPrepare: () => undefined,
        validate: async () => undefined,
        onCommitted: async () => undefined,
        openProvider: ({ prefix }) => process.provider(this.#openProvider(prefix)),
      },
      timings: {
        ...CONFIG_TIMINGS,
        prepareTimeoutMs: 5000,
        finishTimeoutMs: 5000,
        callTimeoutMs: 1000,
        resolveAfterMs: 8000,
      },
      rules: world.rules,
    });
    await service.open();
    this.service = service;
    world.network.listen(this.address, service.handlers());
  }

  kill(): void {
    this.process?.kill();
  }

  applyProviderFaults(faults: ProviderFaults): void {
    for (const provider of this.#providers) Object.assign(provider.faults, faults);
  }

  #openProvider(prefix: string): SimulatedStateProvider {
    const { store, clock, random, providerFaults } = this.#world;
    const provider = new SimulatedStateProvider({
      store,
      prefix,
      clock,
      random,
    });
    Object.assign(provider.faults, providerFaults);
    this.#providers.push(provider);
    return provider;
  }

  #onKill(): void {
    this.#world.network.close(this.address);
    this.service = undefined;
    this.#providers = [];
    if (this.#world.random.chance(0.5)) this.disk.crash();
    else this.disk.unmount();
  }
}

/** Returns a valid version 4 UUID, as the contract's schema requires. */
export function uuid(random: SeededRandom): string {
  const raw = random.uuid();
  return `${raw.slice(0, 14)}4${raw.slice(15, 19)}a${raw.slice(20)}`;
}
