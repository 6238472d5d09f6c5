/** Runs wrk with a script. Each caller has its own connection, and waits for a response before its next request. */
import { execFile } from 'node:child_process';
import path from 'node:path';
import { promisify } from 'node:util';

export interface WrkLoad {
  readonly url: string;
  /** The name of a script in `targets/`, and its arguments. */
  readonly script: readonly [name: string, ...args: (string | number)[]];
  readonly callers: number;
  readonly seconds: number;
}

export interface WrkResult {
  /** The number of responses. Each caller may have one more request in flight when wrk stops. */
  readonly requests: number;
  readonly opsPerSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

const run = promisify(execFile);
const MS_PER_UNIT: Readonly<Record<string, number>> = { us: 0.001, ms: 1, s: 1000 };

/** Rejects if any response is an error. */
export async function runWrk({ url, script, callers, seconds }: WrkLoad): Promise<WrkResult> {
  const [name, ...args] = script;
  const file = path.join(import.meta.dirname, 'targets', name);
  // wrk leaves responses that take longer than its timeout out of the percentiles.
  const flags = ['-t1', `-c${callers}`, `-d${Math.ceil(seconds)}s`, '--timeout=30s', '--latency'];
  const { stdout } = await run('wrk', [...flags, '-s', file, url, '--', ...args.map(String)]);
  const fault = /(Non-2xx or 3xx responses|Socket errors): .*/.exec(stdout)?.[0];
  if (fault !== undefined) throw new Error(`wrk reported for ${script.join(' ')}: ${fault}`);
  const percentile = (share: number): number => {
    const [, figure, unit = ''] = new RegExp(` ${share}%\\s+([\\d.]+)(\\w+)`).exec(stdout) ?? [];
    return Number(figure) * (MS_PER_UNIT[unit] ?? Number.NaN);
  };
  return {
    requests: Number(/(\d+) requests in/.exec(stdout)?.[1]),
    opsPerSecond: Number(/Requests\/sec:\s+([\d.]+)/.exec(stdout)?.[1]),
    p50Ms: percentile(50),
    p99Ms: percentile(99),
  };
}
