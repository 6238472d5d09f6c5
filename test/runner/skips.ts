/** Decides which skipped tests CI accepts. Any other skip would leave a feature untested behind a green result. */
import { SOAK_ONLY } from '../support/soak.ts';
import type { FileResult } from './results.ts';

/** These reasons are either intended, or name something that CI cannot install. */
const EXPECTED: ReadonlySet<string> = new Set([
  SOAK_ONLY,
  'this machine has no IPv6',
  'the etcd of this API server is older than 3.4.31, and cannot stream lists',
]);

export function failUnexpectedSkips(result: FileResult): FileResult {
  const unexpected = result.skips
    .filter(({ reason }) => !EXPECTED.has(reason))
    .map(({ name, reason }) => `"${name}" was skipped, which CI does not allow: ${reason}`);
  return {
    ...result,
    skips: result.skips.filter(({ reason }) => EXPECTED.has(reason)),
    failures: [...result.failures, ...unexpected],
  };
}
