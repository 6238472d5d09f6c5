/** The CLI. A transfer runs once, and its figure includes the start of the command. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import { parse } from 'csv-parse/sync';
import { outputOf, runTonearm } from '../../../support/clients/tonearm-command.ts';
import { COOKIE } from '../../../support/clusters/local-instance.ts';
import { bareEnvironment, tonearmCommand } from '../../../support/programs.ts';
import type { Postgres } from '../../../support/servers/postgres.ts';
import { atMost } from '../../comparison.ts';
import { sale, shardedSpaces } from '../app/spaces.ts';
import { store } from '../app/store.ts';
import { type Bed, TIMEOUT_MS } from '../bed.ts';
import { idOf, saleOf, times } from '../data.ts';
import { measureOnce } from '../measure.ts';
import { GROUPS, type Measure, type Peer, type Row, type Sample } from '../row.ts';
import type { Systems } from '../systems.ts';

type Format = 'csv' | 'jsonl';

const run = promisify(execFile);
const CLIENT = ['client'] as const;
const SALE_TABLE = `drop table if exists sale; create table sale (
  id text primary key, customer text, city text, quantity bigint, total numeric, sold_at timestamptz, note text)`;
/** An empty Node takes only a few of the 10 ms ticks in which its time is reported. */
const NODE_STARTS = 10;

/** An import writes its checkpoint into the working directory, and an interrupted run must not leave it in the checkout. */
async function tonearm({ cluster }: Bed, ...args: string[]): Promise<string> {
  return outputOf(await runTonearm(cluster.router, args, COOKIE, cluster.folder));
}

/** Measures a short command. The first run fills the page cache and the compile cache, and does not count. */
async function measureStarts(
  { plan }: Systems,
  start: () => Promise<unknown>,
  starts = 1,
): Promise<Sample[]> {
  const round = async (): Promise<number> => {
    for (let count = 0; count < starts; count++) await start();
    return starts;
  };
  if (plan.warmUpRounds > 0) await start();
  const samples: Sample[] = [];
  while (samples.length < plan.rounds) samples.push(await measureOnce({ pids: {} }, round));
  return samples;
}

const emptyNode: Peer = {
  name: 'node -e 0',
  measure: (systems) =>
    measureStarts(
      systems,
      () => run(process.execPath, ['-e', '0'], { env: bareEnvironment() }),
      NODE_STARTS,
    ),
};

function writeSales({ plan, session }: Systems, format: Format): string {
  const sales = times(plan.rows, saleOf);
  const lines =
    format === 'csv'
      ? [Object.keys(saleOf(0)), ...sales.map((row) => Object.values(row))].map((cells) =>
          cells.join(','),
        )
      : sales.map((row) => JSON.stringify(row));
  const file = `${session.newFolder()}.${format}`;
  writeFileSync(file, `${lines.join('\n')}\n`);
  return file;
}

/** Counts all rows of the file, but parses only the first, which must have every field. */
function assertSalesIn(file: string, format: Format, rows: number): void {
  const text = readFileSync(file, 'utf8');
  assert.equal(text.match(/sale-\d/g)?.length, rows, `${file} lacks rows.`);
  const first: unknown =
    format === 'csv'
      ? parse(text, { columns: true, to: 1 })[0]
      : JSON.parse(text.slice(0, text.indexOf('\n')));
  assert.partialDeepStrictEqual(Object.keys(first as object), Object.keys(saleOf(0)));
}

function importing(format: Format): Measure {
  return async (systems) => {
    const [bed, file, { rows }] = [await systems.bed(), writeSales(systems, format), systems.plan];
    const sales = bed.client.space(sale);
    await sales.truncate({ timeoutMs: TIMEOUT_MS });
    const sample = await measureOnce(bed, () =>
      tonearm(bed, 'import', 'sale', file).then(() => rows),
    );
    assert.equal(await sales.len(), rows);
    return [sample];
  };
}

async function bedWithSales(systems: Systems): Promise<Bed> {
  const bed = await systems.bed();
  if ((await bed.client.space(sale).len()) === 0)
    await tonearm(bed, 'import', 'sale', writeSales(systems, 'csv'));
  return bed;
}

function exporting(format: Format): Measure {
  return async (systems) => {
    const [bed, { rows }] = [await bedWithSales(systems), systems.plan];
    const file = `${systems.session.newFolder()}.${format}`;
    const sample = await measureOnce(bed, () =>
      tonearm(bed, 'export', 'sale', file).then(() => rows),
    );
    assertSalesIn(file, format, rows);
    return [sample];
  };
}

const exportingParquet: Measure = async (systems) => {
  const [bed, folder, { rows }] = [
    await bedWithSales(systems),
    systems.session.newFolder(),
    systems.plan,
  ];
  const sample = await measureOnce(bed, async () => {
    const output = await tonearm(bed, 'export', '--folder', folder, 'sale');
    assert.ok(output.includes(` ${rows.toLocaleString('en-US')} row`), output);
    return rows;
  });
  assert.ok(readFileSync(path.join(folder, 'sale.parquet'), 'latin1').endsWith('PAR1'));
  return [sample];
};

const backingUp: Measure = async (systems) => {
  const [bed, folder] = [await bedWithSales(systems), systems.session.newFolder()];
  const counts = await Promise.all(shardedSpaces.map((space) => bed.client.space(space).len()));
  const rows = counts.reduce((sum, count) => sum + count);
  const sample = await measureOnce(bed, () =>
    tonearm(bed, 'backup', 'create', '--to', folder).then(() => rows),
  );
  const [program, ...args] = tonearmCommand();
  await run(program, [...args, 'backup', 'verify', folder], { env: bareEnvironment() });
  return [sample];
};

function postgresCopy(direction: 'from' | 'to'): Peer {
  const copy = (server: Postgres, way: string, file: string): Promise<void> =>
    server.execute(`\\copy sale ${way} '${file}' csv header`);
  return {
    name: 'PostgreSQL COPY',
    needs: 'postgresql',
    async measure(systems) {
      const [server, given, { rows }] = [
        await systems.postgres(),
        writeSales(systems, 'csv'),
        systems.plan,
      ];
      await server.execute(SALE_TABLE);
      if (direction === 'to') await copy(server, 'from', given);
      const file = direction === 'to' ? `${given}.copy` : given;
      const processes = { pids: { storage: [server.pid] } };
      const sample = await measureOnce(processes, () =>
        copy(server, direction, file).then(() => rows),
      );
      assert.deepEqual(await server.rows('select count(*) from sale'), [{ count: rows }]);
      assertSalesIn(file, 'csv', rows);
      return [sample];
    },
  };
}

export const commandRows: readonly Row[] = [
  {
    name: 'cli-call',
    about: 'tonearm call, for one get',
    async measure(systems) {
      const bed = await systems.bed();
      const args = ['call', `${store.name}/get`, JSON.stringify({ id: idOf(1) })];
      return measureStarts(systems, async () =>
        assert.ok((await tonearm(bed, ...args)).includes(idOf(1))),
      );
    },
    baseline: emptyNode,
    compares: CLIENT,
  },
  {
    name: 'cli-import-csv',
    about: 'an imported row of seven fields, from CSV',
    measure: importing('csv'),
    baseline: postgresCopy('from'),
    compares: GROUPS,
    goal: atMost(12),
  },
  {
    name: 'cli-import-jsonl',
    about: 'the same from JSON Lines',
    measure: importing('jsonl'),
    baseline: 'cli-import-csv',
    compares: GROUPS,
  },
  {
    name: 'cli-export-csv',
    about: 'an exported row, as CSV',
    measure: exporting('csv'),
    baseline: postgresCopy('to'),
    compares: GROUPS,
  },
  {
    name: 'cli-export-jsonl',
    about: 'the same as JSON Lines',
    measure: exporting('jsonl'),
    baseline: 'cli-export-csv',
    compares: GROUPS,
  },
  {
    name: 'cli-export-parquet',
    about: 'the same as Parquet',
    measure: exportingParquet,
    baseline: 'cli-export-csv',
    compares: GROUPS,
  },
  {
    name: 'cli-backup',
    about: 'a row in a backup of all spaces',
    measure: backingUp,
    baseline: 'cli-export-csv',
    compares: GROUPS,
  },
];

export const statusRow: Row = {
  name: 'cli-status',
  about: 'tonearm status, for the cluster of `npm start`',
  async measure(systems) {
    const up = await systems.example();
    return measureStarts(systems, async () =>
      assert.match(await up.tonearm('status'), /employees-storage/),
    );
  },
  baseline: emptyNode,
  compares: CLIENT,
  goal: atMost(6),
};
