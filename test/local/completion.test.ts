/** Tests the completion script in a real bash. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { it } from 'node:test';
import { isOnPath } from '../support/is-on-path.ts';
import { TONEARM } from '../support/programs.ts';
import { HostProject } from '../support/projects/host-project.ts';

const needsBash = { skip: !isOnPath('bash') && 'no bash on the PATH' };

it('completes commands, flags, choices and instances in bash', needsBash, async () => {
  await using project = await HostProject.create(['router', 's1-master']);
  const command = TONEARM.map((word) => `"${word}"`).join(' ');
  const script = `tonearm() { ${command} "$@"; }
${await project.run('completion bash')}
try() { COMP_WORDS=(tonearm "$@"); COMP_CWORD=$#; _tonearm; echo "\${COMPREPLY[*]}"; }
try replicasets set-w; try start --daem; try failover set -o json st; try stop router s`;
  const output = execFileSync('bash', ['-c', script], { cwd: project.folder, encoding: 'utf8' });
  assert.equal(output, 'set-weight\n--daemonize\nstateful\ns1-master\n');
});
