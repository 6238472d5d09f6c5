/** The clock, randomness, logger, tasks and assertions that the packages share. */
export { assert } from '../foundation/assert.ts';
export { TaskRegistry } from '../foundation/async/task-registry.ts';
export { type Clock, systemClock } from '../foundation/clock.ts';
export { createLogger, type LogFields, type Logger, silentLogger } from '../foundation/logger.ts';
export { bodyOf } from '../foundation/node/http-connections.ts';
export { base64OfBytes, bytesOfBase64 } from '../foundation/node/native-bytes.ts';
export { nodeHttp } from '../foundation/node/node-http.ts';
export { type Random, systemRandom } from '../foundation/random.ts';
export { promClient } from '../metrics/libraries.ts';
