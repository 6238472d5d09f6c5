/** The functions of `sharded-queue` over the binary protocol: `queue.create_tube`, `queue.tube.<name>:put` and so on. */
import { ClusterError } from '../../foundation/errors.ts';
import type { Logger } from '../../foundation/logger.ts';
import type { JobAction } from '../../jobs/core/messages.ts';
import {
  FIFO_DRIVER,
  invalid,
  readPutOptions,
  type Tube,
} from '../../jobs/tubes/core/tube-config.ts';
import { durationMsOf } from '../../jobs/tubes/core/tube-task.ts';
import type { TubeRouter } from '../../jobs/tubes/tube-router.ts';
import { decode } from '../../net/core/msgpack/decode.ts';
import { encode } from '../../net/core/msgpack/encode.ts';
import type { EncodedValue } from '../../net/core/values/encoded-value.ts';
import type { Caller, CallFunction } from './procedures.ts';

export interface TubeCallsOptions {
  readonly tubes: TubeRouter;
  /** Whether this instance runs the role `sharded_queue.api`. */
  readonly isServed: () => boolean;
  readonly logger: Logger;
}

interface TubeCall {
  readonly tubes: TubeRouter;
  readonly tube: Tube;
  readonly args: readonly unknown[];
  readonly caller: Caller;
}

type Method = (call: TubeCall) => Promise<unknown>;

const TUBE_CALL = /^queue\.tube\.([^.:]+):(\w+)$/;

/** The arguments of `put` stay encoded, so that a task keeps values that JavaScript cannot represent. */
export function isTubePut(name: string): boolean {
  return name.endsWith(':put') && TUBE_CALL.test(name);
}

function onTask(action: JobAction): Method {
  return async ({ tubes, tube, args: [id] }) => (await tubes.act(tube, id, action)) ?? null;
}

const methods: Readonly<Record<string, Method>> = {
  put({ tubes, tube, args: [data, options], caller }) {
    const bytes = (data as EncodedValue | undefined)?.bytes ?? encode(null);
    return tubes.put(tube, bytes, readPutOptions(options), caller.user);
  },
  async take({ tubes, tube, args: [timeout], caller }) {
    const waitMs = durationMsOf(numberOf('timeout', timeout ?? Number.POSITIVE_INFINITY));
    const { signal, requireGrant: check } = caller;
    return (await tubes.take(tube, waitMs, { signal, check })) ?? null;
  },
  async touch(call) {
    const delta = numberOf('delta', call.args[1] ?? 0);
    if (delta <= 0) return undefined;
    if (call.tube.options.driver === FIFO_DRIVER)
      throw new ClusterError('NOT_SUPPORTED', { message: 'fifo queue does not support touch' });
    return onTask({ kind: 'touch', extendMs: durationMsOf(delta) })(call);
  },
  ack: onTask({ kind: 'finish' }),
  // A release counts as a failure, because failures are what the release limit counts.
  release: onTask({ kind: 'fail', delayMs: 0 }),
  bury: onTask({ kind: 'bury' }),
  peek: onTask({ kind: 'peek' }),
  delete: onTask({ kind: 'cancel', force: true }),
  kick: ({ tubes, tube, args: [count] }) => tubes.kick(tube, Math.floor(numberOf('count', count))),
  truncate: ({ tubes, tube }) => tubes.truncate(tube),
  drop: ({ tubes, tube, caller }) => tubes.drop(tube, caller.user),
};

/** Returns a call handler that serves the functions of `sharded-queue`, and otherwise delegates to `next`. */
export function withTubes(options: TubeCallsOptions, next: CallFunction): CallFunction {
  const { tubes, isServed } = options;
  return (name, args, caller) => {
    if (!name.startsWith('queue.') || !isServed()) return next(name, args, caller);
    if (name === 'queue.create_tube') return createTube(tubes, args, caller);
    if (name === 'queue.statistics') return statistics(tubes, args[0]);
    return TUBE_CALL.test(name) ? callTube(options, name, args, caller) : next(name, args, caller);
  };
}

async function callTube(
  { tubes, logger }: TubeCallsOptions,
  name: string,
  given: readonly unknown[],
  caller: Caller,
): Promise<unknown> {
  const [, tubeName = '', verb = ''] = TUBE_CALL.exec(name) ?? [];
  const tube = tubes.section.find(tubeName);
  const method = Object.hasOwn(methods, verb) ? methods[verb] : undefined;
  if (tube === undefined || method === undefined) {
    const reason = tube === undefined ? `there is no tube ${tubeName}` : 'tubes have no such call';
    const message = `Procedure '${name}' is not defined: ${reason}.`;
    throw new ClusterError('ROLE_FUNCTION_UNKNOWN', { message });
  }
  const args = isTubePut(name)
    ? given.map((value, at) => (at === 0 ? value : decode((value as EncodedValue).bytes)))
    : given;
  const result = await method({ tubes, tube, args, caller });
  if (isLogged(tube, args)) {
    const task: unknown = Array.isArray(result) ? result[0] : null;
    logger.info({ tube: tubeName, call: verb, task, user: caller.user }, 'a tube was called');
  }
  return result;
}

/** The options are the last argument of every call. */
function isLogged({ options }: Tube, args: readonly unknown[]): boolean {
  const own = args.at(-1) as { readonly log_request?: unknown } | null | undefined;
  return options.log_request === true || own?.log_request === true;
}

async function createTube(
  tubes: TubeRouter,
  [name, options]: readonly unknown[],
  { user }: Caller,
): Promise<unknown> {
  const tube = await tubes.section.add(name, options, user);
  if (tube === undefined) return null;
  const { wait_factor: factor, log_request: isLogging } = tube.options;
  return { tube_name: tube.name, wait_factor: factor ?? 2, log_request: isLogging ?? false };
}

async function statistics(tubes: TubeRouter, name: unknown): Promise<unknown> {
  const tube = typeof name === 'string' ? tubes.section.find(name) : undefined;
  return tube === undefined ? null : tubes.statistics(tube);
}

function numberOf(field: string, given: unknown): number {
  if (typeof given === 'bigint') return Number(given);
  if (typeof given === 'number' && !Number.isNaN(given)) return given;
  throw invalid(field, `${field} must be a number.`);
}
