/**
 * Measures rows per CPU second of `tonearm import` and `export`, including process startup, against two storage replica
 * sets. The baseline is the library csv-parse, which only splits the same CSV file into cells.
 */
import { execFile } from 'node:child_process';
import { createReadStream, mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { pipeline } from 'node:stream/promises';
import { promisify } from 'node:util';
import { startCluster } from '@tonearm/runtime/testing';
import { parse } from 'csv-parse';
import { buildComparison, type SuiteResult } from '../comparison.ts';
import type { Session } from '../session.ts';

const MAIN = path.join(import.meta.dirname, '../../../cli/src/main.ts');
const GOAL = { bound: 'at-least', value: 50_000, of: 'ours' } as const;
/** Makes the CLI print the CPU time of all its threads, in microseconds, when it exits. */
const REPORT_CPU =
  "data:text/javascript,process.on('exit',()=>{const u=process.cpuUsage();console.error('cpu',u.user+u.system)})";

const TYPES = {
  id: 'unsigned',
  name: 'string',
  email: 'string',
  price: 'decimal',
  active: 'boolean',
  created: 'datetime',
  bucket_id: 'unsigned',
};
const customer = {
  sharding_key: ['id'],
  format: Object.entries(TYPES).map(([name, type]) => ({ name, type })),
  indexes: [
    { name: 'id', parts: ['id'] },
    { name: 'bucket_id', parts: ['bucket_id'], unique: false },
  ],
};

/** The commands to measure. They are ordered so that each import finds an empty space and each export a full one. */
const STEPS = [
  ['import', 'given.csv'],
  ['export', 'exported.jsonl'],
  ['import', 'exported.jsonl'],
  ['export', 'exported.csv'],
] as const;

export async function runTransfer(session: Session): Promise<SuiteResult> {
  const { rows, rounds } = session.options;
  const folder = session.newFolder();
  mkdirSync(folder);
  writeFileSync(path.join(folder, 'given.csv'), csvOf(rows));
  await using cluster = await startCluster({
    main: new URL('../../local/fixtures/import-application.ts', import.meta.url),
    replicaSets: ['a', 'b'].map((name) => ({ name, roles: ['store', 'crud-router'] })),
    config: { schema: { spaces: { customer } } },
    failover: 'disabled',
    timeoutMs: 300_000,
  });
  writeFileSync(path.join(folder, 'cookie'), cluster.password);
  const target = ['--url', cluster.url, '--cookie-file', 'cookie'];
  const ours = STEPS.map((): number[] => []);
  const theirs: number[] = [];
  for (let round = 1; round <= rounds; round++) {
    theirs.push(rows / (await splittingSeconds(path.join(folder, 'given.csv'))));
    for (const [at, [command, file]] of STEPS.entries()) {
      if (command === 'import')
        await cluster.request('POST', '/crud/truncate', {
          space: 'customer',
          opts: { timeout: 60 },
        });
      const seconds = await cpuSecondsOf([command, 'customer', file, ...target], folder, rows);
      ours[at]?.push(rows / seconds);
      session.say(`round ${round}: ${command} ${file} took ${seconds.toFixed(1)} s of CPU`);
    }
  }
  const comparisons = STEPS.map(([command, file], at) => {
    const format = path.extname(file).slice(1);
    return buildComparison({
      ...{ id: `${command}-${format}`, title: `${command} ${format}, rows per CPU second` },
      ...{ against: 'csv-parse', unit: 'per-second', goal: GOAL },
      ...{ ours: ours[at] ?? [], theirs },
    });
  });
  return { comparisons, samples: { ours, theirs } };
}

function csvOf(rows: number): string {
  const lines = Array.from({ length: rows }, (_, id) => {
    const created = new Date(1.7e12 + id * 61_000).toISOString().replace('.000', '');
    return `${id},"Doe, Jane ${id}",user${id}@example.com,${(id / 100).toFixed(2)},${id % 3 === 0},${created}\n`;
  });
  return `id,name,email,price,active,created\n${lines.join('')}`;
}

async function cpuSecondsOf(args: readonly string[], cwd: string, rows: number): Promise<number> {
  const node = ['--conditions=source', '--import', REPORT_CPU, MAIN];
  const { stdout, stderr } = await promisify(execFile)(process.execPath, [...node, ...args], {
    cwd,
  });
  if (!stdout.includes(` ${rows.toLocaleString('en-US')} row`))
    throw new Error(`${args[0]} missed rows: ${stdout}`);
  return Number(/^cpu (\d+)$/m.exec(stderr)?.[1]) / 1e6;
}

async function splittingSeconds(file: string): Promise<number> {
  const before = process.cpuUsage();
  await pipeline(createReadStream(file), parse().resume());
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1e6;
}
