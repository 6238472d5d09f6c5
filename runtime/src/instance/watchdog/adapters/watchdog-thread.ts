/**
 * The watchdog thread. It looks at what the main thread is running, stops a run that is beyond its limits, and reports
 * a stall in the log, in a file and to other instances.
 *
 * The thread is started from the source text of `watch`, which therefore refers to nothing outside itself. Loading a
 * module would cost every instance several times the memory. The thread never returns to its event loop, so it uses
 * only synchronous calls.
 */
import type { Socket } from 'node:dgram';
import type { MessagePort } from 'node:worker_threads';
import type { TIME, WORD } from '../../../foundation/guards/watch-words.ts';
import type { Audience, StallNotice } from '../../../membership/stall-notices.ts';

export interface WatchdogData {
  readonly words: Int32Array;
  readonly at: typeof WORD;
  readonly stopTimes: Float64Array;
  readonly timeAt: typeof TIME;
  readonly names: Uint8Array;
  /** The text that `locateExpression` writes on the main thread: the top of its stack. */
  readonly place: Uint8Array;
  readonly locateExpression: string;
  /** It brings each new `Audience`, and takes a message for each SIGINT from outside. */
  readonly port: MessagePort;
  readonly programBytes: number;
  readonly ceilingBytes: number;
  readonly blamelessBytes: number;
  /** The file that holds the current notice. */
  readonly noteFile: string;
  /** The fields of each log line, or undefined if nothing is logged. */
  readonly logFields: object | undefined;
}

/** What a run, or the time between two heartbeats, has used since the thread first saw it. */
interface Span {
  readonly id: number;
  readonly seenMs: number;
  readonly residentBefore: number;
  cpuBefore?: number;
  cpuMs: number;
  /** The time in a blocking call. Waiting for a core, or being frozen, does not count. */
  blockedMs: number;
  /** The CPU time of the run when its stop was announced. */
  condemnedAtMs?: number;
  isSignalled?: boolean;
  isLogged?: boolean;
  isLocated?: boolean;
}

// eslint-disable-next-line max-lines-per-function -- The function is the whole program of the thread.
export function watch(): void {
  const load = process.getBuiltinModule.bind(process);
  const [fs, threads] = [load('node:fs'), load('node:worker_threads')];
  const data = threads.workerData as WatchdogData;
  const { words, at, stopTimes, timeAt } = data;

  const TICK_MS = 10;
  const IDLE_TICK_MS = 250;
  const IDLE_AFTER_MS = 1000;
  /** The meter gets this long to stop a function with an ordinary exception. */
  const MARGIN_MS = 100;
  /** A run is starved if it has run for less than this share of its time. A short run that met a freeze is not. */
  const STARVED_SHARE = 0.75;
  const STARVED_MS_LEAST = 250;
  const STARVED_CPU_MS_LEAST = 20;
  const RUN_STALL_MS = 1000;
  const LOOP_STALL_MS = 1500;
  const LOCATE_MS = 2500;
  const NOTABLE_BYTES = 64 * 2 ** 20;
  /** The process is killed if a run computes for this long after its stop was announced. */
  const GIVE_UP_MS = 10_000;
  const NOTICE_EVERY_MS = 250;
  const END_NOTICES = 3;

  const pause = new Int32Array(new SharedArrayBuffer(4));
  const sockets = new Map<string, Socket>();
  let audience: Audience | undefined;
  let [root, current, loop, condemned]: (Span | undefined)[] = [];
  let [tickMs, activeMs, sentMs, endsLeft] = [0, 0, 0, 0];
  let isInterrupted = false;
  let [noted, loggedPlace] = ['', ''];

  const word = (position: number): number => Atomics.load(words, position);
  const spentMs = (span: Span): number => span.cpuMs + span.blockedMs;
  const textAt = (bytes: Uint8Array, start: number): string =>
    Buffer.from(bytes.slice(start, bytes.indexOf(0, start))).toString();

  const runningName = (): string =>
    textAt(data.names, word(word(at.run) === 0 ? at.handler : at.name));

  /** A failure to report must not end the watch. */
  function attempt(work: () => unknown): void {
    try {
      work();
    } catch {
      // There is nobody left to tell.
    }
  }

  function log(level: string, fields: object, msg: string): void {
    const line = { level, time: new Date().toISOString(), ...data.logFields, ...fields, msg };
    if (data.logFields !== undefined) attempt(() => fs.writeSync(1, `${JSON.stringify(line)}\n`));
  }

  function readMainThread(): { readonly cpuMs: number; readonly isBlocked: boolean } {
    try {
      const stat = fs.readFileSync(`/proc/self/task/${process.pid}/stat`, 'latin1');
      const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
      const cpuMs = 10 * (Number(fields[11]) + Number(fields[12]));
      return { cpuMs, isBlocked: fields[0] === 'S' || fields[0] === 'D' };
    } catch {
      // Outside Linux, only the CPU time of the whole process is available.
      const { user, system } = process.cpuUsage();
      return { cpuMs: (user + system) / 1000, isBlocked: false };
    }
  }

  /** This repeats `resident-memory.ts`, which the thread cannot import. */
  function residentBytes(): number {
    try {
      const kib = /^RssAnon:\s+(\d+)/m.exec(fs.readFileSync('/proc/self/status', 'utf8'))?.[1];
      if (kib !== undefined) return 1024 * Number(kib) + data.programBytes;
    } catch {
      // Only Linux has that file.
    }
    return process.memoryUsage.rss();
  }

  function spanOf(id: number, known: Span | undefined): Span {
    if (known?.id === id) return known;
    const residentBefore = residentBytes();
    return { id, seenMs: tickMs, residentBefore, cpuMs: 0, blockedMs: 0 };
  }

  function measure(span: Span, stepMs: number): void {
    const { cpuMs, isBlocked } = readMainThread();
    span.cpuBefore ??= cpuMs;
    span.cpuMs = Math.min(cpuMs - span.cpuBefore, tickMs - span.seenMs);
    if (isBlocked) span.blockedMs += stepMs;
  }

  function isStarved(span: Span): boolean {
    const ms = tickMs - span.seenMs;
    if (word(at.limitMs) === 0 || stopTimes[timeAt.from] === Infinity) return false;
    return (
      ms >= STARVED_MS_LEAST &&
      span.cpuMs >= STARVED_CPU_MS_LEAST &&
      spentMs(span) < STARVED_SHARE * ms
    );
  }

  function isOutOfTime(): boolean {
    const nowMs = Number(process.hrtime.bigint()) / 1e6;
    const isPast = (position: number): boolean => nowMs >= (stopTimes[position] as number);
    return isPast(timeAt.caller) || (isPast(timeAt.from) && !isPast(timeAt.until));
  }

  /** Returns the position in `STOP_REASONS` of the limit that a run has exceeded, or -1. */
  function reasonToStop(span: Span, resident: number): number {
    const grown = resident - span.residentBefore;
    if (word(at.limitMs) === 0) return -1;
    if (span.cpuMs > word(at.limitMs) + MARGIN_MS) return 0;
    if (grown > 1024 * word(at.limitKib)) return 1;
    if (resident > data.ceilingBytes && grown > data.blamelessBytes) return 2;
    return isStarved(span) && isOutOfTime() ? 3 : -1;
  }

  function condemn(span: Span, resident: number): void {
    Atomics.store(words, at.starved, isStarved(span) ? word(at.root) : 0);
    const reason = reasonToStop(span, resident);
    if (reason < 0 || condemned !== undefined || word(at.run) !== span.id) return;
    condemned = span;
    span.condemnedAtMs ??= span.cpuMs;
    Atomics.store(words, at.reason, reason);
    Atomics.store(words, at.condemned, span.id);
    // The pause lets a critical section that began at the same moment become visible.
    Atomics.wait(pause, 0, 0, 2);
  }

  function endProcess(): void {
    log(
      'error',
      { running: runningName() },
      'the instance ends, because its code cannot be stopped',
    );
    process.kill(process.pid, 'SIGKILL');
  }

  /** After an `await`, a handler cannot be stopped. A restart lets this instance take over again if its successor hangs too. */
  function isHandlerEndless(sinceBeat: Span): boolean {
    const endMs =
      word(at.handler) === 0 || sinceBeat.isLocated !== true ? 0 : word(at.handlerEndMs);
    return endMs > 0 && sinceBeat.cpuMs > endMs;
  }

  function stop(span: Span): void {
    const isRunning = (): boolean => word(at.run) === span.id;
    if (word(at.condemned) !== span.id) condemned = undefined;
    else if (span.cpuMs - (span.condemnedAtMs ?? 0) > GIVE_UP_MS) endProcess();
    else if (span.isSignalled === true) return;
    else if (!isRunning()) {
      condemned = undefined;
      Atomics.store(words, at.condemned, 0);
      Atomics.notify(words, at.condemned);
    } else if (word(at.depth) === 0 && isRunning()) {
      span.isSignalled = true;
      process.kill(process.pid, 'SIGINT');
    }
  }

  /** Has the main thread record its stack. The inspector evaluates an expression even in the middle of a loop. */
  function locate(): void {
    const session = new (load('node:inspector').Session)();
    session.connectToMainThread();
    session.post('Runtime.evaluate', { expression: data.locateExpression, silent: true });
    session.disconnect();
  }

  function send(stall: StallNotice['stall']): void {
    sentMs = tickMs;
    if (audience === undefined) return;
    const { createCipheriv, randomBytes } = load('node:crypto');
    const notice: StallNotice = { uuid: audience.uuid, wallMs: Date.now(), stall };
    const nonce = randomBytes(12);
    const cipher = createCipheriv('aes-256-gcm', audience.key, nonce);
    const sealed = [cipher.update(JSON.stringify(notice)), cipher.final(), cipher.getAuthTag()];
    const datagram = Buffer.concat([Uint8Array.of(audience.marker), nonce, ...sealed]);
    for (const { address, port } of audience.addresses)
      attempt(() => socketFor(address).send(datagram, port, address));
  }

  function socketFor(address: string): Socket {
    const type = address.includes(':') ? 'udp6' : 'udp4';
    // A lookup that calls back at once makes binding and sending synchronous.
    const socket =
      sockets.get(type) ??
      load('node:dgram').createSocket({
        type,
        lookup: (host, _options, done) => done(null, host, type === 'udp6' ? 6 : 4),
      });
    sockets.set(type, socket);
    return socket;
  }

  /** Reports a stall. With `run`, a single run is to blame for it. */
  function publish(run: Span | undefined): void {
    const name = runningName();
    const fingerprint = run !== undefined && word(at.limitMs) !== 0 ? word(at.fingerprint) : null;
    if (run !== undefined && word(at.run) !== run.id) return;
    const stall = { name, place: textAt(data.place, 0), fingerprint };
    const text = JSON.stringify(stall);
    const isNew = text !== noted;
    noted = text;
    endsLeft = END_NOTICES;
    if (isNew || tickMs - sentMs >= NOTICE_EVERY_MS) attempt(() => send(stall));
    if (isNew) attempt(() => fs.writeFileSync(data.noteFile, text));
  }

  function retract(): void {
    if (noted !== '') attempt(() => fs.unlinkSync(data.noteFile));
    data.place[0] = 0;
    Atomics.store(words, at.handler, 0);
    [noted, loggedPlace] = ['', ''];
    if (endsLeft === 0) return;
    endsLeft--;
    attempt(() => send(null));
  }

  function logStall(span: Span): void {
    const place = textAt(data.place, 0);
    if (span.isLogged !== true || place !== loggedPlace) {
      const running = runningName() || undefined;
      const fields = { running, at: place || undefined, ms: Math.round(tickMs - span.seenMs) };
      log('warn', fields, 'the event loop is blocked');
    }
    [span.isLogged, loggedPlace] = [true, place];
    const mayBeStopped = word(at.run) !== 0 && word(at.limitMs) !== 0 && span.blockedMs < LOCATE_MS;
    if (span.isLocated === true || spentMs(span) < LOCATE_MS || mayBeStopped) return;
    span.isLocated = true;
    attempt(locate);
  }

  /** Watches the innermost run, and returns it if it is large enough to endanger the instance. */
  function watchRun(stepMs: number): Span | undefined {
    const id = word(at.run);
    if (id === 0) return undefined;
    activeMs = tickMs;
    const span = spanOf(id, id === root?.id ? root : current);
    if (id === word(at.root)) root = span;
    else current = span;
    if (span.seenMs === tickMs) return word(at.exiting) !== 0 ? span : undefined;
    measure(span, stepMs);
    const resident = residentBytes();
    condemn(span, resident);
    const isNotable = resident - span.residentBefore > NOTABLE_BYTES || word(at.exiting) !== 0;
    return isNotable || spentMs(span) >= RUN_STALL_MS ? span : undefined;
  }

  function report(run: Span | undefined, sinceBeat: Span): void {
    const isLoopStalled = spentMs(sinceBeat) >= LOOP_STALL_MS;
    if (run !== undefined && spentMs(run) >= RUN_STALL_MS) logStall(run);
    else if (isLoopStalled) logStall(sinceBeat);
    if (run !== undefined || isLoopStalled) publish(run);
    else retract();
  }

  function tick(): void {
    const nowMs = performance.now();
    // A longer step means that this thread did not run either.
    const stepMs = Math.min(nowMs - tickMs, IDLE_TICK_MS);
    tickMs = nowMs;
    Atomics.store(words, at.timesAreOld, 1);
    for (let next; (next = threads.receiveMessageOnPort(data.port));)
      audience = next.message as Audience;
    const isExiting = word(at.exiting) === 1;
    const run = watchRun(stepMs);
    if (condemned !== undefined) stop(condemned);
    loop = spanOf(word(at.heartbeat), loop);
    if (tickMs - loop.seenMs > IDLE_AFTER_MS) measure(loop, stepMs);
    report(run, loop);
    if (isHandlerEndless(loop)) endProcess();
    if (!isExiting) return;
    Atomics.store(words, at.exiting, 2);
    Atomics.notify(words, at.exiting);
  }

  function watchForever(): void {
    Atomics.store(words, at.armed, 1);
    if (isInterrupted) data.port.postMessage('SIGINT');
    isInterrupted = false;
    for (;;) {
      tick();
      const isIdle = tickMs - activeMs > IDLE_AFTER_MS && endsLeft === 0;
      if (isIdle) Atomics.store(words, at.asleep, 1);
      if (isIdle && word(at.run) === 0) Atomics.wait(words, at.asleep, 1, IDLE_TICK_MS);
      else Atomics.wait(pause, 0, 0, TICK_MS);
      if (isIdle && word(at.asleep) === 0) activeMs = performance.now();
    }
  }

  /**
   * Node gives SIGINT to the newest script that runs with `breakOnSigint`. Between guarded runs that is this thread's,
   * which passes the signal on. The script also keeps Node's signal thread alive, which each run would otherwise start.
   */
  function catchingSigint(work: () => void): void {
    for (;;) {
      Object.assign(globalThis, { work });
      try {
        load('node:vm').runInThisContext('work()', { breakOnSigint: true });
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'ERR_SCRIPT_EXECUTION_INTERRUPTED')
          throw error;
        isInterrupted = true;
      }
    }
  }

  // The outer script keeps the signal handler installed while the inner one restarts.
  catchingSigint(() => catchingSigint(watchForever));
}
