/**
 * One process of a test cluster. In production, an instance has a supervising parent process, the launcher. Here the
 * test's process does that job: when a leader dies, it releases that leader's lease. The instance exits when the test's
 * process does.
 */
import type { ChildProcess } from 'node:child_process';
import path from 'node:path';
import { systemClock } from '../../foundation/clock.ts';
import { type Held, readHeld } from '../../launcher/held.ts';
import { openRecords } from '../../launcher/open-records.ts';
import { releaseHeld } from '../../launcher/release.ts';
import { InstanceProcess } from './instance-process.ts';
import { runsSources } from './runs-sources.ts';

export interface TestInstanceSpec {
  readonly name: string;
  readonly replicaSet: string;
  readonly main: string;
  readonly folder: string;
  readonly port: number;
  readonly httpPort: number;
  readonly env: NodeJS.ProcessEnv;
}

const RELEASE_LIMIT_MS = 5000;
const STOP_LIMIT_MS = 15_000;

export class TestInstance extends InstanceProcess {
  readonly replicaSet: string;
  readonly #spec: TestInstanceSpec;
  #ended: Promise<void> = Promise.resolve();

  constructor(spec: TestInstanceSpec) {
    super({ ...spec, workdir: path.join(spec.folder, spec.name) });
    this.#spec = spec;
    this.replicaSet = spec.replicaSet;
  }

  /** Starts the process with its existing data. Call the cluster's `waitUntilHealthy` afterwards. */
  start(): void {
    if (this.isRunning) return;
    const env = {
      ...this.#spec.env,
      ...this.identity,
      TONEARM_LAUNCHER: '1',
      TONEARM_WORKDIR: this.workdir,
      TONEARM_ADVERTISE_URI: this.addresses,
    };
    const flags = runsSources(this.#spec.main) ? ['--conditions=source'] : [];
    this.#ended = releaseAfterExit(this.spawn([...flags, this.#spec.main], env, 'ipc'));
  }

  /** Stops the process gracefully with SIGTERM. A leader performs a switchover first. */
  async stop(): Promise<void> {
    const limit = setTimeout(() => this.child?.kill('SIGKILL'), STOP_LIMIT_MS);
    await this.#end('SIGTERM').finally(() => clearTimeout(limit));
  }

  /** Kills the process with SIGKILL. */
  kill(): Promise<void> {
    return this.#end('SIGKILL');
  }

  /** Sends a GraphQL query. Resolves with the response's `data`, or rejects with its first error. */
  async graphql(
    query: string,
    variables: Readonly<Record<string, unknown>> = {},
  ): Promise<unknown> {
    const { body } = await this.request('POST', '/admin/api', { query, variables });
    const { data, errors } = body as { data?: unknown; errors?: readonly { message: string }[] };
    if (errors?.[0] !== undefined) throw new Error(errors[0].message);
    return data;
  }

  #end(signal: NodeJS.Signals): Promise<void> {
    this.terminate(signal);
    return this.#ended;
  }
}

async function releaseAfterExit(child: ChildProcess): Promise<void> {
  const reports: Held[] = [];
  child.on('message', (message) => {
    const held = readHeld(message);
    if (held !== undefined) reports[0] = held;
  });
  await new Promise((resolve) => child.once('close', resolve).once('error', resolve));
  const [held] = reports;
  if (held?.provider == null) return;
  const records = openRecords(held.provider);
  await releaseHeld(held, { records, clock: systemClock, limitMs: RELEASE_LIMIT_MS });
}
