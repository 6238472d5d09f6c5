/** Registers the scenario `product`. It loads the runtime and the operator only when a run needs them. */
import type { DrawOptions, Scenario } from '../scenario.ts';
import type { ProductBug } from './run.ts';
import { SITUATIONS } from './situations.ts';
import { smallerScripts } from './smaller.ts';

async function draw(seed: number, options: DrawOptions): Promise<string> {
  return (await import('./draw.ts')).drawScript(seed, options);
}

export function productScenario(loadBug?: () => Promise<ProductBug>): Scenario {
  return {
    name: 'product',
    draw,
    situations: SITUATIONS,
    smaller: smallerScripts,
    async run(seed, script, logs) {
      const { play } = await import('./play.ts');
      const bug = await loadBug?.();
      const played = script ?? bug?.script ?? (await draw(seed, { faults: bug?.faults }));
      return play(seed, played, { bug, logs });
    },
  };
}

async function drawEdits(seed: number, options: DrawOptions): Promise<string> {
  return (await import('./edits/draw-edits.ts')).drawEdits(seed, options);
}

/** The scenario `product`, with seeds that draw random edits of the manifest. */
export const editsScenario: Scenario = {
  ...productScenario(),
  name: 'product-edits',
  situations: [],
  draw: drawEdits,
  run: async (seed, script, logs) =>
    productScenario().run(seed, script ?? (await drawEdits(seed, {})), logs),
};
