/** A real `Instance` with its threads and its launcher, started and ended as `runCluster` and the kernel do it. */
import { inspect } from 'node:util';
import { AssertionError } from '../../../../runtime/src/foundation/assert.ts';
import { ownerOfError } from '../../../../runtime/src/foundation/guards/stray-errors.ts';
import type { Logger } from '../../../../runtime/src/foundation/logger.ts';
import { Instance } from '../../../../runtime/src/instance/instance.ts';
import { OptionError } from '../../../../runtime/src/instance/options/core/cast-option.ts';
import type { InstanceOptions } from '../../../../runtime/src/instance/options/core/instance-options.ts';
import { readSettings } from '../../../../runtime/src/instance/options/settings.ts';
import type { Platform } from '../../../../runtime/src/instance/platform.ts';
import type { ClusterOptions } from '../../../../runtime/src/instance/run-cluster.ts';
import type { Host, Network } from '../network/network.ts';
import type { VirtualProcess } from '../process.ts';
import type { VirtualTime } from '../virtual-time.ts';
import type { Etcd } from './etcd.ts';
import { Launcher } from './launcher.ts';
import type { Machine } from './machine.ts';
import type { ObjectStores } from './object-stores.ts';
import { type LogLine, ProcessLog } from './process-log.ts';
import { type Files, simulatedPlatform } from './simulated-platform.ts';
import type { Volume } from './volume.ts';

export type PlatformWrapper = (platform: Platform, of: InstanceProcess) => Platform;
export type LogListener = (line: LogLine, of: InstanceProcess) => void;

export interface InstanceProcessOptions {
  readonly name: string;
  readonly machine: Machine;
  readonly host: Host;
  /** It is mounted at the working directory. */
  readonly volume: Volume;
  readonly application: ClusterOptions;
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly argv?: readonly string[] | undefined;
  readonly files?: Files | undefined;
  /** The container's limit. The settings follow it, but nothing enforces it. */
  readonly memoryLimitBytes?: number | undefined;
  readonly wrapPlatform?: PlatformWrapper | undefined;
  readonly onLog?: LogListener | undefined;
}

interface Surroundings {
  readonly time: VirtualTime;
  readonly network: Network;
  readonly etcd: Etcd;
  readonly objectStores: ObjectStores;
  readonly instances: Set<InstanceProcess>;
  readonly logListeners: ReadonlySet<LogListener>;
  readonly wrapPlatform: PlatformWrapper;
}

export const KILLED = 137;
const TERMINATED = 143;
/** Node takes up to this long to load the code. */
const LOAD_MS_MAX = 300;

export function startInstance(
  world: Surroundings,
  options: InstanceProcessOptions,
): InstanceProcess {
  return new InstanceProcess(world, options);
}

export class InstanceProcess {
  readonly name: string;
  readonly machine: Machine;
  readonly host: Host;
  readonly volume: Volume;
  readonly files: Files;
  readonly launcher: Launcher;
  /** The main thread. */
  readonly process: VirtualProcess;
  /** It is set from the moment that the instance responds over HTTP until its process ends. */
  instance: Instance | undefined;
  settings: InstanceOptions | undefined;
  exitCode: number | undefined;
  readonly #world: Surroundings;
  readonly #log: ProcessLog;
  readonly #threads = new Set<VirtualProcess>();
  readonly #started: PromiseWithResolvers<void> = Promise.withResolvers();
  readonly #exited = Promise.withResolvers<number>();
  readonly #giveUp = new AbortController();
  #logger: Logger;
  #ownCode = KILLED;
  #isSignalled = false;
  #isPaused = false;
  #stalls = 0;

  constructor(world: Surroundings, options: InstanceProcessOptions) {
    const { name, machine, host } = options;
    this.#world = world;
    this.name = name;
    this.machine = machine;
    this.host = host;
    this.volume = options.volume;
    this.files = options.files ?? (() => undefined);
    this.#log = new ProcessLog(world.time, name, (line) => {
      for (const listener of [options.onLog, ...world.logListeners]) listener?.(line, this);
    });
    this.#logger = this.#log.logger();
    const parent = this.#spawn(`${name} launcher`);
    this.launcher = new Launcher(parent, (config) => world.etcd.connect(parent, host, config));
    this.process = this.#spawn(name);
    machine.network = world.network;
    machine.services.add(this);
    world.instances.add(this);
    parent.onKill(() => this.#launcherEnded());
    this.process.onKill(() => this.#processEnded());
    this.process.after(this.process.random.fraction() * LOAD_MS_MAX, () => {
      this.#start(options).catch((error: unknown) => this.#failToStart(error));
    });
  }

  /** Resolves when the instance responds over HTTP, or has exited. */
  get started(): Promise<void> {
    return this.#started.promise;
  }

  /** Resolves to the exit code, once the launcher has ended too. */
  get exited(): Promise<number> {
    return this.#exited.promise;
  }

  get isRunning(): boolean {
    return this.process.isAlive;
  }

  get isPaused(): boolean {
    return this.#isPaused;
  }

  get logs(): readonly LogLine[] {
    return this.#log.lines;
  }

  logText(): string {
    return this.#log.text();
  }

  /** Sends SIGTERM to the launcher, which forwards it, or stops releasing the leases of a dead instance. */
  terminate(): void {
    if (!this.isRunning) this.launcher.process.after(0, () => this.#giveUp.abort());
    else if (!this.#isSignalled) this.process.after(0, () => this.#stop());
    this.#isSignalled = true;
  }

  /** Kills the instance together with its launcher, so that its leases have to expire. */
  kill(): void {
    this.launcher.process.kill();
  }

  /** Kills only the instance, so that its launcher releases its leases. */
  crash(): void {
    this.process.kill();
  }

  /** Freezes all threads, as SIGSTOP does. */
  pause(): void {
    this.#isPaused = true;
    for (const thread of [this.process, ...this.#threads]) thread.pause();
  }

  resume(): void {
    this.#isPaused = false;
    for (const thread of this.#threads) thread.resume();
    if (this.#stalls === 0) this.process.resume();
  }

  /** Blocks only the event loop, for some milliseconds or until a promise resolves. */
  stall(until: number | Promise<void>): void {
    this.#stalls++;
    if (typeof until === 'number')
      this.process.blockedUntilMs = this.launcher.process.clock.monotonicMs() + until;
    this.process.pause();
    void (typeof until === 'number' ? this.launcher.process.clock.sleep(until) : until).then(() => {
      if (--this.#stalls === 0 && !this.#isPaused) this.process.resume();
    });
  }

  startThread(name: string): VirtualProcess {
    const thread = this.#spawn(`${this.name} ${name}`);
    this.#threads.add(thread);
    thread.onKill(() => this.#threads.delete(thread));
    if (!this.isRunning) thread.kill();
    return thread;
  }

  #spawn(name: string): VirtualProcess {
    const process = this.machine.spawn(name, (error) => this.#uncaught(error));
    this.host.attach(process);
    return process;
  }

  async #start(options: InstanceProcessOptions): Promise<void> {
    const { appName, options: code, ...parts } = options.application;
    const shared = this.#world.wrapPlatform(simulatedPlatform(this.#world, this), this);
    const platform = options.wrapPlatform?.(shared, this) ?? shared;
    const {
      options: settings,
      application,
      warnings,
    } = readSettings({
      argv: options.argv ?? [],
      environment: options.environment,
      files: platform.files,
      machine: { cgroupMemoryBytes: options.memoryLimitBytes ?? 0, hasIpv6: false },
      code: { ...(appName === undefined ? {} : { app_name: appName }), ...code },
    });
    const logger = this.#log.logger(settings.logLevel, { instance: settings.instanceName });
    this.settings = settings;
    this.#logger = logger;
    for (const warning of warnings) logger.warn({ warning }, 'a setting was ignored');
    const onEnd = (exitCode: number): void => this.#exit(exitCode);
    this.instance = await Instance.start({
      ...parts,
      platform,
      settings,
      application,
      logger,
      onEnd,
    });
    this.#started.resolve();
  }

  /** A damaged or failing volume may well prevent a start, so only a mistake in the code is a violation. */
  #failToStart(error: unknown): void {
    if ([AssertionError, TypeError, ReferenceError].some((kind) => error instanceof kind))
      throw error;
    this.#logger.error({ error }, 'the instance cannot start');
    this.#exit(error instanceof OptionError ? 2 : 1);
  }

  #stop(): void {
    // `runCluster` handles signals only once the instance has started.
    if (this.instance === undefined) return this.#exit(TERMINATED);
    this.#logger.info({ signal: 'SIGTERM' }, 'the instance stops');
    this.instance.stop().then(
      () => this.#exit(0),
      (error: unknown) => {
        this.#logger.error({ error }, 'the instance did not shut down cleanly');
        this.#exit(1);
      },
    );
  }

  #uncaught(error: unknown): void {
    const owner = ownerOfError(error);
    if (owner !== undefined) return owner(error);
    this.#logger.error({ error }, 'uncaught exception');
    this.#world.time.violation(`${this.name} crashed: ${inspect(error)}`);
    this.#exit(1);
  }

  #exit(code: number): void {
    if (this.isRunning) this.#ownCode = code;
    this.process.kill();
  }

  #processEnded(): void {
    this.instance = undefined;
    for (const thread of this.#threads) thread.kill();
    this.launcher.process.after(1, () => void this.#release());
  }

  async #release(): Promise<void> {
    if (await this.launcher.release(this.#isSignalled, this.#giveUp.signal))
      this.#log
        .logger()
        .info({ service: 'launcher' }, 'released the leases and lock of the dead process');
    this.exitCode ??= this.#ownCode;
    this.kill();
  }

  #launcherEnded(): void {
    this.process.kill();
    this.exitCode ??= KILLED;
    this.machine.services.delete(this);
    this.#world.instances.delete(this);
    this.#started.resolve();
    this.#exited.resolve(this.exitCode);
  }
}
