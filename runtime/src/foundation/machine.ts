/** Facts about the machine that the product cannot find out otherwise. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { platform, uptime } from 'node:os';

/** Differs after a boot of the kernel; empty when unknown. */
export function readBootId(): string {
  try {
    // macOS shifts its boot time whenever the clock is adjusted, so that cannot identify a boot.
    const id =
      platform() === 'darwin'
        ? execFileSync('/usr/sbin/sysctl', ['-n', 'kern.bootsessionuuid'], { encoding: 'utf8' })
        : readFileSync('/proc/sys/kernel/random/boot_id', 'utf8');
    return id.trim();
  } catch {
    // The boot time, to the minute. A false difference costs an in-sync set entry, never data.
    return platform() === 'linux'
      ? ''
      : `boot-minute-${Math.round((Date.now() / 1000 - uptime()) / 60)}`;
  }
}
