/** Installs the programs of a suite from Debian without letting a package start its service: a measurement starts its own. */
import { execFileSync } from 'node:child_process';
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { isOnPath } from '../support/is-on-path.ts';
import type { SuiteName } from './arguments.ts';

/** Asked by every package that wants to start a service; 101 forbids it. */
const POLICY = '/usr/sbin/policy-rc.d';

export function installMissing(suite: SuiteName): void {
  // Each is in the package of its name.
  const program = suite === 'sharding' ? 'wrk' : 'redis-server';
  if (isOnPath(program)) return;
  const isOurs = !existsSync(POLICY);
  if (isOurs) writeFileSync(POLICY, '#!/bin/sh\nexit 101\n', { mode: 0o755 });
  try {
    execFileSync('apt-get', ['install', '-y', '--no-install-recommends', program], {
      stdio: ['ignore', 'ignore', 'inherit'],
      env: { ...process.env, DEBIAN_FRONTEND: 'noninteractive' },
    });
  } finally {
    if (isOurs) rmSync(POLICY);
  }
}
