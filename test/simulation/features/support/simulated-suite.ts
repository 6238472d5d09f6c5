/**
 * Runs a suite of `node:test` in a simulated world, once for each seed. `SEEDS=7` replays one seed, and `SEEDS=1-50`
 * plays a range. The default is seed 1, to which a soak adds new seeds.
 */
import assert from 'node:assert/strict';
import { randomInt } from 'node:crypto';
import { after, before, describe } from 'node:test';
import { type CallSiteObject, getCallSites } from 'node:util';
import { runInThisContext } from 'node:vm';
import { isSoak } from '../../../support/soak.ts';
import { inWorld, type World } from '../../world/world.ts';

/** Virtual time never runs out of events, so a test that waits forever would otherwise compute forever. */
const LIMIT_MINUTES = 30;
const SOAK_SEEDS = 3;

let running: World | undefined;

function readSeeds(given: string | undefined): readonly number[] {
  if (given === undefined)
    return [1, ...Array.from({ length: isSoak ? SOAK_SEEDS : 0 }, () => randomInt(2, 1_000_000))];
  const [, first, last = first] = /^(\d+)(?:-(\d+))?$/.exec(given) ?? [];
  const length = Number(last) - Number(first) + 1;
  assert.ok(length > 0, `SEEDS must be a seed or a range such as 1-50, but is "${given}".`);
  return Array.from({ length }, (_, at) => Number(first) + at);
}

const seeds = readSeeds(process.env['SEEDS']);

/** Returns the world of the running suite. */
export function world(): World {
  return running ?? assert.fail('This code must run in a hook or a test of describeSimulated.');
}

/** Node attributes a suite to the code that calls `describe`, and the runner reports times and failures by that file. */
function describeAt({ scriptName: filename, lineNumber }: CallSiteObject): typeof describe {
  const forward = runInThisContext('(describe) => (...args) => describe(...args)', {
    filename,
    lineOffset: lineNumber - 1,
  }) as (real: typeof describe) => typeof describe;
  return forward(describe);
}

/** A violation, such as an uncaught error in an instance, fails the suite at once. */
export function describeSimulated(title: string, body: () => void): void {
  const suite = describeAt(getCallSites(2)[1]!);
  for (const seed of seeds) {
    const failure = new AbortController();
    const over = Promise.withResolvers<undefined>();
    let ended: Promise<void> | undefined;
    // The world has a suite of its own, because Node skips the remaining hooks of a suite once one has failed.
    void suite(`SEEDS=${seed}`, { signal: failure.signal }, () => {
      before(async () => {
        const started = Promise.withResolvers<World>();
        ended = inWorld(seed, (created) => {
          created.time.root.after(LIMIT_MINUTES * 60_000, () =>
            created.time.violation(`"${title}" has run for ${LIMIT_MINUTES} simulated minutes.`),
          );
          started.resolve(created);
          return over.promise;
        }).catch((error: unknown) => {
          started.reject(error);
          failure.abort(error);
        });
        running = await started.promise;
      });
      after(async () => {
        over.resolve(undefined);
        await ended;
        running?.time.root.kill();
        running = undefined;
        failure.signal.throwIfAborted();
      });
      void suite(title, body);
    });
  }
}
