/**
 * Installs the programs that a suite needs from Debian packages. It keeps the packages from starting their system
 * services, because each suite starts the servers itself.
 */
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { installWithApt } from '../support/debian-packages.ts';
import { isOnPath } from '../support/is-on-path.ts';
import { findPostgres } from '../support/servers/postgres.ts';
import type { SuiteName } from './arguments.ts';

/** Debian packages run this script before starting a service, and exit code 101 forbids the start. */
const POLICY = '/usr/sbin/policy-rc.d';

const PACKAGES: Readonly<Partial<Record<SuiteName, readonly string[]>>> = {
  'client-load': [],
  endurance: [],
  features: ['tarantool', 'wrk', 'postgresql', 'redis-server'],
  'payment-faults': [],
  payments: ['postgresql'],
  shards: ['wrk'],
  shop: ['wrk', 'postgresql', 'redis-server'],
};

/** Every package but PostgreSQL puts a program of its own name on the PATH. */
function isInstalled(name: string): boolean {
  return name === 'postgresql' ? findPostgres() !== undefined : isOnPath(name);
}

export function missingFor(suite: SuiteName): readonly string[] {
  return (PACKAGES[suite] ?? ['redis-server']).filter((name) => !isInstalled(name));
}

/** Does nothing without root or apt. */
export function installMissing(suite: SuiteName): void {
  const missing = missingFor(suite);
  if (missing.length === 0 || process.getuid?.() !== 0) return;
  const isOurs = !existsSync(POLICY);
  if (isOurs) writeFileSync(POLICY, '#!/bin/sh\nexit 101\n', { mode: 0o755 });
  try {
    installWithApt('--no-install-recommends', ...missing);
  } finally {
    if (isOurs) rmSync(POLICY);
  }
}
