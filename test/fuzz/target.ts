import type { SeededRandom } from '../../runtime/src/testing/seeded-random.ts';

/** Makes one input and gives it to a parser. Returns whether that accepted it, and throws if it misbehaved. */
export type Attempt = () => boolean | Promise<boolean>;

export type Target = (random: SeededRandom) => Attempt | Promise<Attempt>;
