/** Deploys the repository's example from the checkout, which builds both of its Dockerfiles. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { registryAddress } from '../box/layout.ts';
import { withKubernetes } from '../cluster.ts';
import { startDeployTools } from '../fixtures/deploy-tools.ts';
import { repository } from '../fixtures/operator.ts';
import { runPrinted, startPrinted, suggestedCommands } from '../fixtures/printed-commands.ts';

const skip = withKubernetes().nodes === undefined && 'needs our own nodes';

describe('tonearm deploy in the checkout', { skip }, () => {
  it('ends with a serving example, and commands that work', async (test) => {
    const { env, stop } = await startDeployTools();
    test.after(stop);
    const shell = { cwd: repository, env };
    const command = `npm run tonearm -- deploy --registry ${registryAddress} --engine buildah --yes`;
    const [output = ''] = await runPrinted([command], shell);
    const suggested = suggestedCommands(output);
    const outputs = await runPrinted(suggested.slice(0, -1), shell);
    assert.partialDeepStrictEqual(JSON.parse(outputs.at(-1) ?? ''), [{ name: 'Ada' }]);
    using stack = new DisposableStack();
    const link = await startPrinted(`${suggested.at(-1)} --no-open`, shell, /http:/, stack);
    assert.equal((await fetch(/http:\S+/.exec(link)![0])).status, 200);
  });
});
