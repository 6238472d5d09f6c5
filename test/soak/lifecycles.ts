/** Runs the lifecycle test as a soak suite. Each round applies a new random sequence of operations and faults. */
import { randomPlan } from '../lifecycle/plan.ts';
import { play } from '../lifecycle/play.ts';
import { putEtcdOnPath } from '../support/servers/etcd.ts';
import { count, type RealReport, type RealRounds } from './kill-round.ts';

const STEPS = 25;

export async function runLifecycles({ random, goesOn, tell }: RealRounds): Promise<RealReport> {
  putEtcdOnPath();
  const violations: string[] = [];
  const counts: Record<string, number> = {};
  for (let round = 0; goesOn(round); round++) {
    const seed = random.integer(1_000_000_000);
    const isFull = round % 2 === 1;
    tell(`Seed ${seed}${isFull ? ' on a full cluster' : ''}`);
    const { failure } = await play({ seed, plan: randomPlan(seed, STEPS, isFull), isFull, tell });
    if (failure !== undefined) violations.push(failure);
    count(counts, 'rounds');
  }
  return { violations, counts };
}
