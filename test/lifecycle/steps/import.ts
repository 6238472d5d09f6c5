import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { local } from '../local-world.ts';
import type { RunningCluster } from '../running-cluster.ts';
import { onlyIf, type Step } from '../step.ts';

const SPACE = 'in_memory';
const ROWS = 100;

/** Replaces rows from a CSV file, and exports the space again. The cluster must have finished all earlier changes. */
export const importRows: Step = {
  name: 'import',
  weight: 3,
  isQuiet: true,
  choices: ({ isStalled, isBusy }) => onlyIf(!isStalled && !isBusy),
  async run(world) {
    const { cluster, workload } = local(world);
    const { ledger } = workload;
    const ids = Array.from({ length: ROWS }, (_, id) => id);
    const rows = ids
      .filter((id) => ledger.isWritable(`${SPACE}/${id}`))
      .map((id) => ({ id, value: workload.nextValue() }));
    const writes = rows.map(({ id, value }) => ledger.send(`${SPACE}/${id}`, value, Date.now()));
    await importFile(cluster, rows);
    for (const write of writes) ledger.acknowledge(write, Date.now());

    await cluster.tonearm('export', SPACE, 'rows.jsonl');
    const exported = readFileSync(path.join(cluster.folder, 'rows.jsonl'), 'utf8')
      .trimEnd()
      .split('\n')
      .map((line) => JSON.parse(line) as Row);
    assert.deepEqual(sortedPairs(exported), sortedPairs(await workload.rowsOf(SPACE)));
  },
};

export async function importFile(cluster: RunningCluster, rows: readonly Row[]): Promise<void> {
  const lines = rows.map(({ id, value }) => `${id},${value}\n`);
  writeFileSync(path.join(cluster.folder, 'rows.csv'), `id,value\n${lines.join('')}`);
  await cluster.tonearm('import', SPACE, 'rows.csv', '--on-conflict', 'replace');
}

interface Row {
  readonly id: number;
  readonly value: number;
}

function sortedPairs(rows: readonly Row[]): readonly string[] {
  return rows.map(({ id, value }) => `${id}: ${value}`).toSorted();
}
