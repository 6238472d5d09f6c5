/** Runs a real Prometheus on loopback, with its data in a temporary folder. */
import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { stringify } from 'yaml';
import { freePorts } from '../../../runtime/src/testing/free-ports.ts';
import { installWithApt } from '../debian-packages.ts';
import { isOnPath } from '../is-on-path.ts';
import { endWithTheTest } from '../processes.ts';
import { despite, UNREACHABLE, waitUntil } from '../wait-until.ts';

export interface Series {
  readonly metric: Readonly<Record<string, string>>;
  readonly value: readonly [time: number, value: string];
}

export interface Prometheus extends AsyncDisposable {
  query(expression: string): Promise<readonly Series[]>;
}

/** Returns whether Prometheus is available, after trying to install Debian's package. In CI, it throws if not. */
export function hasPrometheus(): boolean {
  const isInstalled = (): boolean => isOnPath('prometheus') && isOnPath('promtool');
  if (!isInstalled()) installWithApt('--no-install-recommends', 'prometheus');
  if (isInstalled()) return true;
  if (process.env['CI'] === 'true') throw new Error('CI needs prometheus and promtool.');
  return false;
}

/** Scrapes the targets every second, as the job `tonearm`. */
export async function startPrometheus(
  targets: readonly string[],
  rules: string,
): Promise<Prometheus> {
  const folder = mkdtempSync(path.join(tmpdir(), 'tonearm-prometheus-'));
  const config = {
    global: { scrape_interval: '1s', evaluation_interval: '1s' },
    rule_files: ['rules.yaml'],
    scrape_configs: [{ job_name: 'tonearm', static_configs: [{ targets }] }],
  };
  writeFileSync(path.join(folder, 'rules.yaml'), rules);
  writeFileSync(path.join(folder, 'prometheus.yaml'), stringify(config));
  const [port = 0] = await freePorts(1);
  const address = `127.0.0.1:${port}`;
  const child = spawn(
    'prometheus',
    [
      '--config.file=prometheus.yaml',
      '--storage.tsdb.path=data',
      `--web.listen-address=${address}`,
    ],
    { cwd: folder, stdio: 'ignore' },
  );
  const ended = new Promise((resolve) => child.once('exit', resolve));
  endWithTheTest(child);
  await waitUntil(
    'Prometheus is ready',
    despite([UNREACHABLE], async () => (await fetch(`http://${address}/-/ready`)).ok),
  );
  return {
    async query(query) {
      const response = await fetch(
        `http://${address}/api/v1/query?query=${encodeURIComponent(query)}`,
      );
      if (!response.ok) throw new Error(`${query}: ${await response.text()}`);
      return ((await response.json()) as { data: { result: Series[] } }).data.result;
    },
    async [Symbol.asyncDispose]() {
      child.ref();
      child.kill('SIGKILL');
      await ended;
      rmSync(folder, { recursive: true, force: true });
    },
  };
}
