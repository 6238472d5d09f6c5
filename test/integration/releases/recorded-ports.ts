/**
 * A recorded state folder has fixed ports, and its stateboard cannot move to another one. All tests that start one
 * folder are therefore in one file, so that they never overlap.
 */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:net';
import path from 'node:path';
import type { TonearmUp } from '../../support/clusters/tonearm-up.ts';
import { despite, waitUntil } from '../../support/wait-until.ts';

/** Another suite can have chosen one of the ports at random, and may keep it until it ends. */
const OTHER_SUITE_MS = 480_000;

/** Waits until all these ports are free. */
export async function awaitPorts(ports: readonly number[]): Promise<void> {
  const areFree = async (): Promise<boolean> => {
    for (const port of ports) {
      const server = createServer((socket) => socket.destroy()).listen(port, '127.0.0.1');
      await once(server, 'listening');
      await once(server.close(), 'close');
    }
    return true;
  };
  await waitUntil('the recorded ports', despite([/EADDRINUSE/], areFree), OTHER_SUITE_MS, 500);
}

/** Starts a recorded state folder once its ports are free. */
export async function startRecorded(up: TonearmUp, ...args: readonly string[]): Promise<void> {
  const text = readFileSync(path.join(up.state, 'node/ports.json'), 'utf8');
  await awaitPorts(Object.values(JSON.parse(text) as Record<string, number>));
  up.start(...args);
}
