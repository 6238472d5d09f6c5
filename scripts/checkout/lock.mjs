/** Keeps two commands in two terminals from installing at once. The lock file lists the processes that hold it. */
import { appendFileSync, linkSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { root, say } from './run-step.mjs';

const FILE = path.join(root, '.tools', 'installing');
const POLL_MS = 250;
const POLLS_PER_REPORT = 40;

/**
 * Resolves with the function that releases the lock.
 *
 * @returns {Promise<() => void>}
 */
export async function lock() {
  mkdirSync(path.dirname(FILE), { recursive: true });
  for (let polls = 0; !tryLock(); polls++) {
    const holder = findHolder();
    if (holder === undefined) rmSync(FILE, { force: true });
    else {
      if (polls % POLLS_PER_REPORT === 0)
        say(`Waiting for the installation by process ${holder}, which holds ${FILE} …`);
      await sleep(POLL_MS);
    }
  }
  return () => rmSync(FILE, { force: true });
}

/**
 * Makes a child hold the lock too, because it continues to install if this process is killed.
 *
 * @param {number | undefined} pid
 */
export function shareLock(pid) {
  appendFileSync(FILE, ` ${pid ?? ''}`);
}

/** A link appears with its content, so no other process can find the lock empty. */
function tryLock() {
  const own = `${FILE}.${process.pid}`;
  writeFileSync(own, String(process.pid));
  try {
    linkSync(own, FILE);
    return true;
  } catch (error) {
    if (error.code === 'EEXIST') return false;
    throw error;
  } finally {
    rmSync(own);
  }
}

function findHolder() {
  try {
    return readFileSync(FILE, 'utf8').split(' ').map(Number).find(isAlive);
  } catch {
    // The holder has just released the lock.
    return undefined;
  }
}

function isAlive(pid) {
  try {
    return pid > 0 && pid !== process.pid && process.kill(pid, 0);
  } catch {
    return false;
  }
}
