import type { Takeover } from '../../contract/recovery/site.ts';

/** Explains which writes a takeover has left behind. Returns undefined if it used a seal, which leaves none behind. */
export function describeUnsealedTakeover(successor: Takeover): string | undefined {
  if (successor.seal !== undefined) return undefined;
  return `The standby ${successor.cluster} (${successor.cluster_uuid}) has taken over, so this cluster rejects writes. Writes after ${successor.time} may exist only here.`;
}
