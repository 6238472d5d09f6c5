/** Measures the CPU time and the memory that this process uses. */
import { getHeapStatistics } from 'node:v8';

export interface ProcessUsage {
  /** The CPU time of the calling thread. It stands still while the process is frozen or waits for a core. */
  cpuMs(): number;
  residentBytes(): number;
}

export const systemUsage: ProcessUsage = {
  cpuMs() {
    const { user, system } = process.threadCpuUsage();
    return (user + system) / 1000;
  },
  residentBytes: () => process.memoryUsage.rss(),
};

/** The memory that one run may take by default. V8 ends the process when its heap is full, so some of it is kept free. */
export const RUN_MEMORY_BYTES: number = Math.floor(0.7 * getHeapStatistics().heap_size_limit);
