/**
 * Rows through a router beside rows of Tarantool without one: one router, one storage and the load share the machine with
 * nobody, Tarantool has it for itself in its turn.
 *
 * Over the binary port `crud.get` and `crud.insert`; over HTTP the employees of the tutorial, whose figures are shown as
 * shares of Tarantool's own gets and inserts for as many callers, each of which has a connection in both.
 */
import { execFile } from 'node:child_process';
import path from 'node:path';
import { promisify } from 'node:util';
import { isOnPath } from '../support/is-on-path.ts';
import { LocalCluster } from '../support/local-cluster.ts';
import { COOKIE } from '../support/local-instance.ts';
import { startStateboard } from '../support/stateboard.ts';
import { waitUntil } from '../support/wait-until.ts';
import { buildTarget } from './build-target.ts';
import type { Address, Operation } from './client.ts';
import { buildComparison, type SuiteResult } from './comparison.ts';
import { renderFigure } from './render.ts';
import { describe, type Session } from './session.ts';
import type { Subject } from './subject.ts';

const run = promisify(execFile);
const SCRIPT = path.join(import.meta.dirname, 'targets/employees.lua');
const BUCKETS = 3000;
const HTTP_CALLERS = 64;
/** Until its code is compiled a route is at about half of its speed, and wrk has no warm-up of its own. */
const HTTP_WARM_UP_SECONDS = 8;
/** So many employees have ids that are known to be there. */
const KNOWN = 1000;
const LOAD = { connections: 16, depth: 16 };
/** So many of them earn the high salary, and nobody else: rows that are added meanwhile earn less. */
const RANGE_ROWS = 10;
const SALARIES = { high: 500_000, usual: 1000 };

interface Measurement {
  readonly name: string;
  readonly kind: 'get' | 'insert';
  readonly connections: number;
  readonly depth: number;
  /** Of the employees over HTTP; without one it is a function over the binary port. */
  readonly http?: 'post' | 'get' | 'range';
  readonly goal: number;
}

const callers = { connections: 1, depth: 64 };
const many = { connections: 16, depth: 16 };
const alone = { connections: HTTP_CALLERS, depth: 1 };
const measurements: readonly Measurement[] = [
  { name: 'crud.get 1x64', kind: 'get', ...callers, goal: 0.55 },
  { name: 'crud.get 16x16', kind: 'get', ...many, goal: 0.5 },
  { name: 'crud.insert 1x64', kind: 'insert', ...callers, goal: 0.7 },
  { name: 'crud.insert 16x16', kind: 'insert', ...many, goal: 0.6 },
  { name: 'HTTP, add one', kind: 'insert', ...alone, http: 'post', goal: 0.28 },
  { name: 'HTTP, find one by id', kind: 'get', ...alone, http: 'get', goal: 0.24 },
  { name: 'HTTP, find ten by salary', kind: 'get', ...alone, http: 'range', goal: 0.11 },
];

export async function runSharding(session: Session): Promise<SuiteResult> {
  await using running = new AsyncDisposableStack();
  const router = await Router.start(session, running);
  const target = await buildTarget(session, 'tarantool-tree', 'write');
  const tarantool = target && (await session.open(target));
  await tarantool?.load(session.options.rows);
  const samples = new Map<string, { readonly ours: number[]; readonly theirs: number[] }>();
  for (const measurement of chosen(session)) {
    const figures = { ours: [] as number[], theirs: [] as number[] };
    samples.set(measurement.name, figures);
    for (let round = 0; round < session.options.rounds; round++) {
      try {
        await measureBoth({ session, router, tarantool, measurement }, figures);
      } catch (error) {
        session.note(`${measurement.name} was not measured: ${describe(error)}`);
        break;
      }
    }
  }
  const comparisons = measurements.flatMap(({ name, goal }) => {
    const figures = samples.get(name);
    if (figures === undefined) return [];
    const against = 'Tarantool, no router';
    const asked = { bound: 'at-least', value: goal, of: 'ratio' } as const;
    const unit = 'per-second' as const;
    return [
      buildComparison({
        id: `sharding ${name}`,
        title: name,
        against,
        unit,
        goal: asked,
        ...figures,
      }),
    ];
  });
  return { comparisons, samples: Object.fromEntries(samples) };
}

function chosen(session: Session): readonly Measurement[] {
  const asked = measurements.filter(({ name }) => isAsked(session, name));
  const binary = asked.filter(({ http }) => http === undefined);
  if (binary.length === asked.length || isOnPath('wrk')) return asked;
  session.note('wrk is not installed, and HTTP was left out; --install installs it');
  return binary;
}

function isAsked({ options }: Session, name: string): boolean {
  return options.only.length === 0 || options.only.some((text) => name.includes(text));
}

/** One right after the other, so that both have the same machine. */
async function measureBoth(
  among: {
    readonly session: Session;
    readonly router: Router;
    readonly tarantool: Subject | undefined;
    readonly measurement: Measurement;
  },
  figures: { readonly ours: number[]; readonly theirs: number[] },
): Promise<void> {
  const { session, router, tarantool, measurement } = among;
  const { name, kind, connections, depth } = measurement;
  const { seconds } = session.options;
  const ours = await router.measure(measurement);
  const shape = { operation: kind, connections, depth };
  const theirs = await tarantool?.measure(shape, seconds);
  figures.ours.push(ours);
  if (theirs !== undefined) figures.theirs.push(theirs.opsPerSecond);
  const beside =
    theirs === undefined ? '' : `, Tarantool ${renderFigure(theirs.opsPerSecond, 'per-second')}`;
  session.say(`${name}: ${renderFigure(ours, 'per-second')}${beside}`);
}

class Router {
  readonly #session: Session;
  readonly #cluster: LocalCluster;
  readonly #address: Address;
  readonly #warm = new Set<string>();
  #next = 0;
  /** The first number of an employee that was not added over HTTP. */
  #nextEmployee = 0;

  private constructor(session: Session, cluster: LocalCluster) {
    this.#session = session;
    this.#cluster = cluster;
    this.#address = { port: cluster.router.port, user: 'admin', password: COOKIE };
  }

  /** With its rows. */
  static async start(session: Session, running: AsyncDisposableStack): Promise<Router> {
    const stateboard = running.adopt(await startStateboard(), (started) => started.stop());
    const starting = LocalCluster.start({
      provider: stateboard.provider('/sharding'),
      storages: [1],
      bucketCount: BUCKETS,
      environment: { TONEARM_MEMTX_MEMORY: String(4 * 1024 ** 3) },
    });
    const cluster = running.adopt(await starting, (started) => started.stop());
    await cluster.settled(0);
    const router = new Router(session, cluster);
    await waitUntil('the router knows the space', () =>
      router.#insert(1).then(
        () => true,
        () => false,
      ),
    );
    await router.#insert(session.options.rows - router.#next);
    return router;
  }

  async measure({ http, kind, connections, depth }: Measurement): Promise<number> {
    const { client, options } = this.#session;
    if (http !== undefined) {
      if (!this.#warm.has(http)) await this.#measureHttp(http, HTTP_WARM_UP_SECONDS);
      this.#warm.add(http);
      return this.#measureHttp(http, options.seconds);
    }
    const operation: Operation = kind === 'get' ? 'crud-get' : 'crud-insert';
    const keys = { keys: options.rows, next: this.#next };
    const load = { operation, connections, depth, ...keys, seconds: options.seconds };
    const result = await client.run(this.#address, load);
    this.#next = result.next;
    return result.opsPerSecond;
  }

  async #insert(count: number): Promise<void> {
    const { client } = this.#session;
    const load = { operation: 'crud-insert' as const, ...LOAD, count, next: this.#next };
    this.#next = (await client.run(this.#address, load)).next;
  }

  /** One at a time of each caller: all have been added when this ends. */
  async #addKnown(): Promise<void> {
    const url = `http://127.0.0.1:${this.#cluster.router.httpPort}/employee`;
    const headers = { 'content-type': 'application/json' };
    const employee = { name: 'Ann Novak', department: 'support', position: 'engineer' };
    const add = async (): Promise<void> => {
      while (this.#nextEmployee < KNOWN) {
        const number = this.#nextEmployee++;
        const salary = number < RANGE_ROWS ? SALARIES.high : SALARIES.usual;
        const body = JSON.stringify({ employee_id: `w${number}`, ...employee, salary });
        const { status } = await fetch(url, { method: 'POST', headers, body });
        if (status !== 201) throw new Error(`an employee was not added: status ${status}`);
      }
    };
    await Promise.all(Array.from({ length: 16 }, add));
  }

  async #measureHttp(operation: 'post' | 'get' | 'range', seconds: number): Promise<number> {
    await this.#addKnown();
    const url = `http://127.0.0.1:${this.#cluster.router.httpPort}`;
    const given = [operation, this.#nextEmployee, KNOWN, SALARIES.high].map(String);
    const duration = `${Math.ceil(seconds)}s`;
    const { stdout } = await run('wrk', [
      '-t1',
      `-c${HTTP_CALLERS}`,
      `-d${duration}`,
      '-s',
      SCRIPT,
      url,
      '--',
      ...given,
    ]);
    const faults = /Non-2xx or 3xx responses: (\d+)/.exec(stdout)?.[1];
    if (faults !== undefined) throw new Error(`${faults} answers to ${operation} were errors`);
    // What was under way at the end is not counted by wrk, and may have been added.
    if (operation === 'post')
      this.#nextEmployee += Number(/(\d+) requests in/.exec(stdout)?.[1]) + HTTP_CALLERS;
    return Number(/Requests\/sec:\s+([\d.]+)/.exec(stdout)?.[1]);
  }
}
