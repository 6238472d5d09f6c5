/** A host or a Kubernetes node: a boot ID, a wall clock, a page cache, and processes that end when it does. */
import { within } from '../../../../runtime/src/foundation/async/within.ts';
import type { VirtualProcess } from '../process.ts';
import type { VirtualTime } from '../virtual-time.ts';

/** A program that an orderly shutdown asks to stop. */
interface Service {
  readonly exited: Promise<unknown>;
  terminate(): void;
}

export class Machine {
  readonly name: string;
  readonly services = new Set<Service>();
  /** The volumes that may have unsynced data in this machine's page cache. */
  readonly volumes = new Set<{ sync(): void; loseUnsynced(): void }>();
  /** The machine switches its port off before a power cut ends its processes, so that no TCP reset gets out. */
  network: { setPower(node: string, isOn: boolean): void } | undefined;
  readonly #time: VirtualTime;
  readonly #processes = new Set<VirtualProcess>();
  readonly #listeners = new Set<() => void>();
  #state: 'up' | 'stopping' | 'off' = 'off';
  #bootId = '';
  #clock = { sinceMs: 0, errorMs: 0, driftMsPerSecond: 0 };

  constructor(time: VirtualTime, name: string) {
    this.#time = time;
    this.name = name;
    this.boot();
  }

  get bootId(): string {
    return this.#bootId;
  }

  get isUp(): boolean {
    return this.#state === 'up';
  }

  /** How far the wall clock is ahead of the true time. */
  get clockErrorMs(): number {
    const { sinceMs, errorMs, driftMsPerSecond } = this.#clock;
    return errorMs + Math.trunc(((this.#time.nowMs - sinceMs) * driftMsPerSecond) / 1000);
  }

  readonly wallMs = (): number => this.#time.wallMs() + this.clockErrorMs;

  jumpClock(byMs: number): void {
    this.#clock.errorMs += Math.trunc(byMs);
  }

  /** Makes the wall clock gain or lose time. The monotonic clock keeps the true rate. */
  driftClock(driftMsPerSecond: number): void {
    this.#clock = { sinceMs: this.#time.nowMs, errorMs: this.clockErrorMs, driftMsPerSecond };
  }

  correctClock(): void {
    this.#clock = { sinceMs: 0, errorMs: 0, driftMsPerSecond: 0 };
  }

  spawn(name: string, onCrash?: (error: unknown) => void): VirtualProcess {
    if (this.#state === 'off')
      throw new Error(`${name} cannot start, because ${this.name} is off.`);
    const process = this.#time.spawn({ name, wallMs: this.wallMs, ...(onCrash && { onCrash }) });
    this.#processes.add(process);
    process.onKill(() => this.#processes.delete(process));
    return process;
  }

  /** Sends SIGTERM to the services, kills what is left after the grace period, and syncs the volumes. */
  async shutDown(graceMs = 30_000): Promise<void> {
    if (!this.isUp) return;
    const bootId = this.#bootId;
    const services = [...this.services];
    this.#become('stopping');
    for (const service of services) service.terminate();
    await within(this.#time.root.clock, graceMs, Promise.all(services.map(({ exited }) => exited)));
    if (bootId !== this.#bootId) return;
    for (const process of this.#processes) process.kill();
    for (const volume of this.volumes) volume.sync();
    this.cutPower();
  }

  cutPower(): void {
    this.network?.setPower(this.name, false);
    for (const process of this.#processes) process.kill();
    for (const volume of this.volumes) volume.loseUnsynced();
    this.volumes.clear();
    this.#become('off');
  }

  /** Switches the machine on, without starting any process. During a shutdown, it acts as the reset button. */
  boot(): void {
    if (this.isUp) return;
    this.cutPower();
    this.#bootId = this.#time.random(`machine ${this.name}`).uuid();
    this.network?.setPower(this.name, true);
    this.#become('up');
  }

  /** Calls `listener` after `isUp` has changed. Returns a function that removes it. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  #become(state: 'up' | 'stopping' | 'off'): void {
    const wasUp = this.isUp;
    this.#state = state;
    if (wasUp !== this.isUp) for (const listener of this.#listeners) listener();
  }
}
