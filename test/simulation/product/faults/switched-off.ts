/** Lists the faults that the product does not survive yet. */
export const switchedOff: Readonly<Record<string, string>> = {};
