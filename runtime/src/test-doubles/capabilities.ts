import type { Capability } from '../contract/capabilities.ts';
import type { Capabilities } from '../contract/shared-capabilities.ts';

export const ALL_CAPABILITIES: Capabilities = { has: () => true, isKnownToLack: () => false };

/** Returns a cluster that has one capability only while `isShared` returns true, and all others always. */
export function capableWhile(name: Capability, isShared: () => boolean): Capabilities {
  const has = (asked: Capability): boolean => asked !== name || isShared();
  return { has, isKnownToLack: (asked) => !has(asked) };
}
