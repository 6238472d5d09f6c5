/**
 * Preloaded into an instance to profile its main thread. It writes the CPU profile when the process receives SIGUSR2.
 * One profile covers the whole run, because restarting the profiler costs enough CPU time to hold up the cluster.
 */
import { renameSync, writeFileSync } from 'node:fs';
import { Session } from 'node:inspector/promises';
import { isMainThread } from 'node:worker_threads';

const SAMPLE_MICROSECONDS = 10_000;

async function profileTo(file: string): Promise<void> {
  const session = new Session();
  session.connect();
  await session.post('Profiler.enable');
  await session.post('Profiler.setSamplingInterval', { interval: SAMPLE_MICROSECONDS });
  await session.post('Profiler.start');
  const save = async (): Promise<void> => {
    const { profile } = await session.post('Profiler.stop');
    writeFileSync(`${file}.part`, JSON.stringify(profile));
    renameSync(`${file}.part`, file);
  };
  process.once('SIGUSR2', () => void save());
}

const file = process.env['BENCH_PROFILE'];
// The launcher sets `TONEARM_LAUNCHER` for its child, so the launcher itself is not profiled.
const isInstance = isMainThread && process.env['TONEARM_LAUNCHER'] !== undefined;
if (file !== undefined && isInstance) await profileTo(file);
