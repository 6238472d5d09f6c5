/** The soak suites that CI runs briefly. The seeds are fixed, so only a change of code fails them. */
export const SAMPLED_SUITES = [
  { name: 'chaos', seed: 1 },
  { name: 'stale-leader', seed: 3 },
  { name: 'disk-errors-set', seed: 4 },
  { name: 'crash-write', seed: 5 },
] as const;
