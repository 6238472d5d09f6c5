/**
 * The config section `tubes`, in the format of Tarantool's `sharded-queue` module. A tube is that module's word for a
 * named queue. Error messages keep the module's wording, because programs match it.
 */
import { z } from 'zod';
import { ClusterError } from '../../../foundation/errors.ts';

export const TUBES_SECTION = 'tubes';
export const QUEUE_API = 'sharded_queue.api';
export const QUEUE_STORAGE = 'sharded_queue.storage';
export const FIFO_DRIVER = 'sharded_queue.drivers.fifo';
export const DEAD_LETTER_SUFFIX = '_dlq';
/** This key of the section holds the module's own settings instead of a tube. */
const SETTINGS_KEY = 'cfg';
const DRIVERS = [FIFO_DRIVER, 'sharded_queue.drivers.fifottl'];
const TUBE_NAME = /^(?!__proto__$)\w[\w-]{0,99}$/;

const seconds = z.number('must be a number of seconds').min(0, 'must not be negative').nullish();
const priority = z.int('must be an integer').nullish();
const flag = z.boolean('must be boolean').nullish();
const AT_LEAST_ONE = 'must be number greater than or equal to 1';
const POSITIVE = 'must be number greater than 0';

/** The options that a tube provides as defaults, and that a `put` can override. */
const taskShape = { ttl: seconds, ttr: seconds, priority, pri: priority, log_request: flag };

/** The module ignores options that it does not know, so existing programs may pass some. */
const tubeSchema = z.looseObject({
  ...taskShape,
  driver: z.string('must be a valid module name').nullish(),
  temporary: flag,
  wait_factor: z.number(AT_LEAST_ONE).min(1, AT_LEAST_ONE).nullish(),
  wait_max: z.number(POSITIVE).positive(POSITIVE).nullish(),
  release_limit: z.number('must be number').nullish(),
  release_limit_policy: z.string('must be string').nullish(),
});
export type TubeOptions = z.infer<typeof tubeSchema>;

const putSchema = z.looseObject({
  ...taskShape,
  delay: z.number('must be a number of seconds').nullish(),
});
export type PutOptions = z.infer<typeof putSchema>;

export interface Tube {
  readonly name: string;
  readonly options: TubeOptions;
  /** For a dead letter queue, the name of the tube whose tasks it receives. */
  readonly source?: string;
}

/** Returns the tubes of a section, including their dead letter queues. Throws if the section is invalid. */
export function readTubes(section: unknown): ReadonlyMap<string, Tube> {
  const given = mapOf(section, TUBES_SECTION);
  const tubes = new Map<string, Tube>();
  for (const [name, value] of Object.entries(given)) {
    if (name === SETTINGS_KEY) continue;
    const options = readTubeOptions(name, value);
    tubes.set(name, { name, options });
    if (options.release_limit_policy !== 'DLQ') continue;
    const dead = name + DEAD_LETTER_SUFFIX;
    if (Object.hasOwn(given, dead))
      throw invalid(name, `dead letter queue ${dead} could not be created for tube ${name}`);
    const unlimited = { ...options, release_limit: null, release_limit_policy: null };
    tubes.set(dead, { name: dead, options: unlimited, source: name });
  }
  return tubes;
}

export function readTubeName(name: unknown): string {
  if (name === SETTINGS_KEY) throw invalid('name', 'a tube name "cfg" is reserved');
  if (typeof name === 'string' && TUBE_NAME.test(name)) return name;
  const message = `The tube name ${String(name)} must be a string of 1 to 100 letters, digits, "_" and "-".`;
  throw invalid('name', message);
}

function readTubeOptions(name: string, given: unknown): TubeOptions {
  const options = parse(tubeSchema, given, `tube ${readTubeName(name)}`);
  const { driver, release_limit_policy: policy } = options;
  if (driver != null && !DRIVERS.includes(driver)) {
    const message = `Driver ${driver} could not be loaded for tube ${name}. The drivers are ${DRIVERS.join(' and ')}.`;
    throw invalid('driver', message);
  }
  if (policy != null && policy !== 'DELETE' && policy !== 'DLQ') {
    const message = `tube ${name}: unknown release_limit_policy "${policy}". Use DELETE or DLQ.`;
    throw invalid('release_limit_policy', message);
  }
  return options;
}

export function readPutOptions(given: unknown): PutOptions {
  return parse(putSchema, given, 'put');
}

/** Nil and an empty array count as an empty map, because Lua encodes an empty table as an array. */
export function mapOf(given: unknown, subject: string): Readonly<Record<string, unknown>> {
  if (given == null || (Array.isArray(given) && given.length === 0)) return {};
  if (typeof given === 'object' && !Array.isArray(given)) return given as Record<string, unknown>;
  throw invalid('options', `${subject}: the options must be a map.`);
}

function parse<T>(schema: z.ZodType<T>, given: unknown, subject: string): T {
  const { success, data, error } = schema.safeParse(mapOf(given, subject));
  if (success) return data;
  const field = error.issues[0]?.path.join('.') ?? 'options';
  throw invalid(field, `${subject}: ${field} ${error.issues[0]?.message}`);
}

export function invalid(field: string, message: string): ClusterError {
  return new ClusterError('REQUEST_INVALID', { field, message });
}
