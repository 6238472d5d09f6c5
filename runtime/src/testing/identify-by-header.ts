import { ANONYMOUS, COOKIE_HOLDER } from '../auth/core/identity.ts';
import type { Identify } from '../auth/route-rights.ts';

/** For tests of routes: a request with this `Authorization` header has every right, any other is anonymous. */
export function identifyByHeader(header: string): Identify {
  return (request) => (request.headers.authorization === header ? COOKIE_HOLDER : ANONYMOUS);
}
