/** Measures how long a new process takes to import `@tonearm/client`, beside `pg`. */
import { execFileSync } from 'node:child_process';
import path from 'node:path';
import { atMost, buildComparison, type SuiteResult } from '../comparison.ts';
import type { Session } from '../session.ts';
import { median } from '../statistics.ts';

const root = path.resolve(import.meta.dirname, '../../..');
const PROCESSES_PER_ROUND = 7;

type Load = Readonly<Record<'elapsed' | 'CPU', number>>;

export async function runClientLoad(session: Session): Promise<SuiteResult> {
  session.say('building the client');
  execFileSync('npm', ['run', 'prepack', '--workspace=client'], { cwd: root });
  const rounds = Array.from({ length: session.options.rounds }, () =>
    Array.from({ length: PROCESSES_PER_ROUND }, () => ({
      ours: load('@tonearm/client'),
      theirs: load('pg'),
    })),
  );
  const comparisons = (['elapsed', 'CPU'] as const).map((figure) => {
    const of = (side: 'ours' | 'theirs'): number[] =>
      rounds.map((round) => median(round.map((pair) => pair[side][figure])));
    const id = `import, ${figure} time`;
    const sides = { ours: of('ours'), theirs: of('theirs') };
    return buildComparison({ id, title: id, against: 'pg', unit: 'ms', goal: atMost(2), ...sides });
  });
  return { comparisons, samples: rounds };
}

/** The empty environment keeps a compile cache out of the measurement. */
function load(name: string): Load {
  const script = `const [startMs, before] = [performance.now(), process.cpuUsage()];
    await import('${name}');
    const [elapsed, { user, system }] = [performance.now() - startMs, process.cpuUsage(before)];
    console.log(JSON.stringify({ elapsed, CPU: (user + system) / 1000 }));`;
  const options = { cwd: root, env: {}, encoding: 'utf8' } as const;
  return JSON.parse(
    execFileSync(process.execPath, ['--input-type=module', '-e', script], options),
  ) as Load;
}
