/**
 * Implements `tonearm status`. For `tonearm up`, it prints the same tables of Clusters, ReplicaSets and pods as
 * `kubectl get` would, followed by any problems.
 */
import path from 'node:path';
import { z } from 'zod';
import { CommandError } from '../command-error.ts';
import { localServer, readLocal } from '../connection/local-api.ts';
import { type Console, renderTable } from '../console.ts';
import { textAt } from '../embedded/api/json.ts';
import { StateDirectory } from '../embedded/state-directory.ts';
import type { SelectionOptions } from '../hosts/application.ts';
import { meansApplication } from '../hosts/host-target.ts';
import { printInstances } from '../hosts/lifecycle.ts';
import { isOnlyChanging, openMattersOf, warningOf } from '../progress/cluster-stage.ts';
import { failureIn } from '../progress/last-words.ts';
import { namesApplication } from '../target-options.ts';
import { printable } from '../terminal/columns.ts';

export interface StatusOptions extends SelectionOptions {
  readonly state: string;
  readonly output: 'table' | 'json';
}

const CLUSTERS = '/apis/tonearm.dev/v1alpha1/clusters';
const PODS = '/api/v1/pods';
const RESOURCES = [
  { title: 'Clusters', api: CLUSTERS },
  { title: 'Replica sets', api: '/apis/tonearm.dev/v1alpha1/replicasets' },
  { title: 'Pods', api: PODS },
];

const tableSchema = z.object({
  columnDefinitions: z.array(z.object({ name: z.string(), priority: z.number().default(0) })),
  rows: z.array(z.object({ cells: z.array(z.unknown()) })),
});

export async function printStatus(
  names: readonly string[],
  options: StatusOptions,
  console: Console,
): Promise<void> {
  const isOfHost =
    names.length > 0 ||
    namesApplication(options) ||
    (options.stateboard ?? options.stateboardOnly) === true;
  const server = isOfHost ? undefined : localServer(options.state);
  if (server !== undefined) return printClusters(server, options, console);
  if (isOfHost || meansApplication(options)) return printInstances(names, options, console);
  throw new CommandError(
    `nothing is running in ${path.resolve(options.state)}: start a cluster with "tonearm up"`,
  );
}

async function printClusters(
  server: string,
  options: StatusOptions,
  console: Console,
): Promise<void> {
  if (options.output === 'json') {
    const lists = RESOURCES.map(({ api }) => readItems(server + api));
    const [clusters, replicaSets, pods] = await Promise.all(lists);
    console.line(JSON.stringify({ clusters, replicaSets, pods }, undefined, 2));
    return;
  }
  for (const { title, api } of RESOURCES) {
    const table = tableSchema.parse(
      await readLocal(server + api, 'json;as=Table;v=v1;g=meta.k8s.io'),
    );
    const shown = table.columnDefinitions.map((column) => column.priority === 0);
    const header = table.columnDefinitions.map((column) => column.name.toUpperCase());
    const rows = table.rows.map((row) => row.cells.map(renderCell));
    const visible = [header, ...rows].map((row) => row.filter((_cell, at) => shown[at]));
    console.line(console.bold(title));
    const lines = rows.length === 0 ? ['none'] : renderTable(visible);
    for (const line of lines) console.line(`  ${line}`);
    console.line();
  }
  const clusters = await readItems(server + CLUSTERS);
  const matters = clusters.flatMap((cluster) =>
    openMattersOf(cluster).map((matter) => `  ${textAt(cluster, 'metadata', 'name')}: ${matter}`),
  );
  const failure = failureIn(await readItems(server + PODS), new StateDirectory(options.state).logs);
  if (failure !== undefined) matters.push(`  ${failure.text}`);
  const isWell =
    failure === undefined &&
    clusters.every((one) => isOnlyChanging(one) || openMattersOf(one).length === 0);
  if (matters.length > 0) console.line(console.bold(isWell ? 'In progress' : 'Problems'));
  for (const line of matters) console.line(line);
  const warnings = clusters.flatMap((cluster) => warningOf(cluster) ?? []);
  if (warnings.length > 0) console.line(console.bold('Warnings'));
  for (const warning of warnings) console.line(`  ${printable(warning)}`);
}

async function readItems(url: string): Promise<readonly unknown[]> {
  return z.object({ items: z.array(z.unknown()) }).parse(await readLocal(url)).items;
}

function renderCell(cell: unknown): string {
  if (cell === null || cell === undefined) return '';
  return typeof cell === 'string' ? cell : JSON.stringify(cell);
}
