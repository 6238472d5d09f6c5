/**
 * Compares crud calls through a router with and without TLS on the connections between instances. The client's
 * connection to the router never uses TLS.
 */
import { createCa, issue, writeTlsDir } from '../../support/certificates.ts';
import { buildComparison, type SuiteResult } from '../comparison.ts';
import { Router, type RouterLoad } from '../router.ts';
import type { Session } from '../session.ts';
import { orderOfRound } from '../statistics.ts';

const loads = (['get', 'insert'] as const).flatMap((kind): RouterLoad[] => [
  { kind, connections: 1, depth: 64 },
  { kind, connections: 16, depth: 16 },
]);

export async function runTls(session: Session): Promise<SuiteResult> {
  await using running = new AsyncDisposableStack();
  const dir = writeTlsDir(session.newFolder(), await issue(await createCa()));
  const secure = await Router.start(session, running, { environment: { TONEARM_TLS_DIR: dir } });
  const plain = await Router.start(session, running);
  const comparisons = [];
  for (const load of loads) {
    const name = `crud.${load.kind} ${load.connections}x${load.depth}`;
    const ours = { router: secure, figures: [] as number[] };
    const theirs = { router: plain, figures: [] as number[] };
    for (let round = 0; round < session.options.rounds; round++) {
      for (const { router, figures } of orderOfRound([ours, theirs], round)) {
        figures.push(await router.measure(load));
      }
      session.say(`${name}, round ${round + 1}`);
    }
    comparisons.push(
      buildComparison({
        id: `tls ${name}`,
        title: `${name} with TLS`,
        against: 'plaintext',
        unit: 'per-second',
        goal: { bound: 'at-least', value: 0.8, of: 'ratio' },
        ours: ours.figures,
        theirs: theirs.figures,
      }),
    );
  }
  return { comparisons, samples: undefined };
}
