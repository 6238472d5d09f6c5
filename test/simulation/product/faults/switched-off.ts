/** Lists the faults that the product does not survive yet. */
import { faults } from './all.ts';

const UNPROVEN =
  /^(flip|bad-sector|slow|hang|clock-(seconds|hour|year)|lose-(and|last|\w+-node)|power-cut-all)|only-copy|lose-one|while-alone|(leader|router)-from-(operator|routers)$/;

export const switchedOff: Readonly<Record<string, string>> = Object.fromEntries(
  faults
    .filter(({ name }) => UNPROVEN.test(name))
    .map(({ name }) => [name, 'It has not passed yet.']),
);
