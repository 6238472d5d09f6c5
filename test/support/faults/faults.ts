/** Mistakes that application code can make, which the cluster must contain. */

function recurse(depth: number): number {
  return recurse(depth + 1) + 1;
}

export const faults = {
  loop(): never {
    for (;;);
  },
  allocation(): never {
    const kept: number[][] = [];
    for (;;) kept.push(Array<number>(10_000).fill(kept.length));
  },
  recursion: (): number => recurse(0),
  result: (): string[] => Array<string>(80).fill('x'.repeat(2 ** 20)),
  rejection(): void {
    void Promise.reject(new Error('Nobody handles this.'));
  },
};
export type Fault = keyof typeof faults;
export const FAULTS = Object.keys(faults) as readonly Fault[];
