import { z } from 'zod';
import { OptionError } from './cast-option.ts';

/** Parses the option `trusted_proxies`. Fastify rejects the prefix length 0, which would trust every client. */
export function readTrustedProxies(text: string): readonly string[] {
  const entries = text.match(/[^,\s]+/g) ?? [];
  const wrong = entries.find((entry) => entry.endsWith('/0') || !isAddressOrRange(entry));
  if (wrong === undefined) return entries;
  throw new OptionError(
    'trusted_proxies',
    `option "trusted_proxies" must list the IP addresses or CIDR ranges of your proxies, such as 10.0.0.0/8, but has "${wrong}"`,
  );
}

function isAddressOrRange(entry: string): boolean {
  return z.union([z.ipv4(), z.ipv6(), z.cidrv4(), z.cidrv6()]).safeParse(entry).success;
}
