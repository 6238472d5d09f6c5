/** Reads the identity of the machine's current boot. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { platform, uptime } from 'node:os';

/** Returns an id that changes when the machine reboots, or an empty string if it is unknown. */
export function readBootId(): string {
  try {
    // On macOS the boot session UUID is used instead of the boot time, which shifts whenever the clock is adjusted.
    const id =
      platform() === 'darwin'
        ? execFileSync('/usr/sbin/sysctl', ['-n', 'kern.bootsessionuuid'], { encoding: 'utf8' })
        : readFileSync('/proc/sys/kernel/random/boot_id', 'utf8');
    return id.trim();
  } catch {
    // Outside Linux, the fallback id is the boot time, rounded to the minute. A clock adjustment can change it, which
    // looks like a reboot. The instance then assumes that its last WAL rows may be lost, and has to catch up with its
    // leader before it counts as in sync again. No data is lost by that mistake.
    return platform() === 'linux'
      ? ''
      : `boot-minute-${Math.round((Date.now() / 1000 - uptime()) / 60)}`;
  }
}
