import { systemClock } from '../foundation/clock.ts';
import { type Logger, silentLogger } from '../foundation/logger.ts';
import { systemRandom } from '../foundation/random.ts';
import { FailureLog } from '../roles/failure-log.ts';

export function failureLog(logger: Logger = silentLogger): FailureLog {
  return new FailureLog({ logger, clock: systemClock, random: systemRandom });
}
