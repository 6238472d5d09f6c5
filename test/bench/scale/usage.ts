/** Reads the CPU time, memory and TCP connections of running instances from procfs. */
import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import type { LocalInstance } from '../../support/clusters/local-instance.ts';
import { childrenOf, cpuSecondsOf, residentBytesOf } from '../targets/server-process.ts';

export interface Spread {
  readonly mean: number;
  readonly max: number;
}

/** The CPU seconds of each instance so far, by the PID of its launcher. */
export type CpuTimes = ReadonlyMap<number, number>;

const ESTABLISHED = '01';

export function cpuTimesOf(instances: readonly LocalInstance[]): CpuTimes {
  return new Map(instances.map((instance) => [instance.pid, sum(instance, cpuSecondsOf)]));
}

/**
 * Returns the CPU time that instances used between two readings. For an instance that started in between, all of its
 * CPU time counts.
 */
export function cpuBetween(before: CpuTimes, after: CpuTimes): Spread {
  return spreadOf([...after].map(([pid, seconds]) => seconds - (before.get(pid) ?? 0)));
}

export function memoryOf(instances: readonly LocalInstance[]): {
  readonly resident: Spread;
  readonly anonymous: Spread;
} {
  const anonymousBytesOf = (pid: number): number =>
    Number(/RssAnon:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) * 1024;
  return {
    resident: spreadOf(instances.map((instance) => sum(instance, residentBytesOf))),
    anonymous: spreadOf(instances.map((instance) => sum(instance, anonymousBytesOf))),
  };
}

/** Counts established connections in both directions, including those to etcd. */
export function connectionsOf(instances: readonly LocalInstance[]): Spread {
  const established = new Set(
    ['/proc/net/tcp', '/proc/net/tcp6']
      .flatMap((file) => attempt(() => readFileSync(file, 'utf8')).split('\n'))
      .map((line) => line.trim().split(/\s+/))
      .filter((fields) => fields[3] === ESTABLISHED)
      .map((fields) => `socket:[${fields[9]}]`),
  );
  const count = (pid: number): number =>
    readdirSync(`/proc/${pid}/fd`).filter((fd) =>
      established.has(attempt(() => readlinkSync(`/proc/${pid}/fd/${fd}`))),
    ).length;
  return spreadOf(instances.map((instance) => sum(instance, count)));
}

/** Returns an empty string if the file is missing, as after a socket has closed or on a kernel without IPv6. */
function attempt(read: () => string): string {
  try {
    return read();
  } catch {
    return '';
  }
}

function sum({ pid }: LocalInstance, figureOf: (pid: number) => number): number {
  return [pid, ...childrenOf(pid)].reduce((total, each) => total + figureOf(each), 0);
}

function spreadOf(figures: readonly number[]): Spread {
  const total = figures.reduce((all, figure) => all + figure, 0);
  return { mean: total / figures.length, max: Math.max(...figures) };
}
