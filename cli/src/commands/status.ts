/**
 * Implements `tonearm status`. For `tonearm up`, it prints the same tables of Clusters, ReplicaSets and pods as
 * `kubectl get` would, followed by any problems.
 */
import path from 'node:path';
import { z } from 'zod';
import { CommandError } from '../command-error.ts';
import { findLocalTargets } from '../connection/admin-target.ts';
import { localServer, readLocal } from '../connection/local-api.ts';
import { statusOf } from '../connection/process-status.ts';
import { type Console, renderTable } from '../console.ts';
import { textAt } from '../embedded/api/json.ts';
import { StateDirectory } from '../embedded/state-directory.ts';
import type { SelectionOptions } from '../hosts/application.ts';
import { isOnlyChanging, openMattersOf, warningOf } from '../progress/cluster-stage.ts';
import { type InstanceIssue, issueLines, issuesIn } from '../progress/issue-lines.ts';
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
  if (server !== undefined && options.output === 'json') return printJson(server, console);
  if (server !== undefined) return printClusters(server, options, console);
  const { meansApplication } = await import('../hosts/host-target.ts');
  const { printInstances } = await import('../hosts/lifecycle.ts');
  if (isOfHost || meansApplication(options)) return printInstances(names, options, console);
  throw new CommandError(
    `nothing is running in ${path.resolve(options.state)}: start a cluster with "tonearm up"`,
  );
}

async function printJson(server: string, console: Console): Promise<void> {
  const lists = RESOURCES.map(({ api }) => readItems(server + api));
  const [clusters = [], replicaSets, pods] = await Promise.all(lists);
  const issues = (await Promise.all(clusters.map((one) => readIssues(server, one)))).flat();
  console.line(JSON.stringify({ clusters, replicaSets, pods, issues }, undefined, 2));
}

async function printClusters(
  server: string,
  options: StatusOptions,
  console: Console,
): Promise<void> {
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
  const warnings = (await Promise.all(clusters.map((one) => warningsOf(server, one)))).flat();
  if (warnings.length > 0) console.line(console.bold('Warnings'));
  for (const warning of warnings) console.line(`  ${printable(warning)}`);
}

/** Lists the issues that the problems above do not quote. The one that the operator finds most urgent comes first. */
async function warningsOf(server: string, cluster: unknown): Promise<readonly string[]> {
  const [matters, urgent] = [openMattersOf(cluster).join('\n'), warningOf(cluster) ?? ''];
  const issues = (await readIssues(server, cluster))
    .filter(({ message }) => !matters.includes(message))
    .toSorted((a, b) => Number(urgent.includes(b.message)) - Number(urgent.includes(a.message)));
  return issueLines(issues).map((line) => `${textAt(cluster, 'metadata', 'name')}: ${line}`);
}

/** The instances are asked, because a Cluster's conditions quote at most one warning, and none beside a problem. */
async function readIssues(server: string, cluster: unknown): Promise<readonly InstanceIssue[]> {
  const namespace = textAt(cluster, 'metadata', 'namespace');
  const targets = await findLocalTargets(server, namespace, textAt(cluster, 'metadata', 'name'));
  return issuesIn(await Promise.all(targets.map(statusOf)));
}

async function readItems(url: string): Promise<readonly unknown[]> {
  return z.object({ items: z.array(z.unknown()) }).parse(await readLocal(url)).items;
}

function renderCell(cell: unknown): string {
  if (cell === null || cell === undefined) return '';
  return typeof cell === 'string' ? cell : JSON.stringify(cell);
}
