/** CPU, memory and event loop measurements of this process. */
import { readFileSync } from 'node:fs';
import { getHeapStatistics } from 'node:v8';
import type { MachineFacts, ProcessStats } from '../machine-facts.ts';
import { coreWaitMs } from './core-wait.ts';
import { readBootId } from './machine.ts';
import { polledMs } from './node-event-poller.ts';
import { residentBytes } from './resident-memory.ts';

/** How often the event loop's lag is sampled. A shorter interval would keep waking an otherwise idle process. */
const TICK_MS = 100;

export const nodeMachine: MachineFacts = {
  pid: process.pid,
  nodeVersion: process.versions.node,
  heapLimitBytes: getHeapStatistics().heap_size_limit,
  bootId: readBootId,
  cpuMs() {
    const { user, system } = process.threadCpuUsage();
    return (user + system) / 1000;
  },
  residentBytes,
  coreWaitMs,
  stats,
  watchEventLoop,
};

function stats(): ProcessStats {
  const { user, system } = process.cpuUsage();
  const { heapUsed } = process.memoryUsage();
  return {
    uptimeSeconds: process.uptime(),
    cpuUserSeconds: user / 1e6,
    cpuSystemSeconds: system / 1e6,
    residentBytes: residentBytes(),
    virtualBytes: virtualBytes(),
    heapUsedBytes: heapUsed,
    loopBusySeconds: (performance.eventLoopUtilization().active - polledMs()) / 1000,
  };
}

function virtualBytes(): number | undefined {
  try {
    const size = /^VmSize:\s+(\d+) kB/m.exec(readFileSync('/proc/self/status', 'utf8'))?.[1];
    return size === undefined ? undefined : 1024 * Number(size);
  } catch {
    return undefined;
  }
}

function watchEventLoop(onLag: (seconds: number) => void): Disposable {
  let lastMs = performance.now();
  return setInterval(() => {
    const nowMs = performance.now();
    onLag(Math.max(0, nowMs - lastMs - TICK_MS) / 1000);
    lastMs = nowMs;
  }, TICK_MS).unref();
}
