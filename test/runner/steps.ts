/**
 * Turns each test step of `.ci/run` into jobs for the common queue. The tiers that set up their own surroundings run as
 * programs: one for each Kubernetes lane, container test and suite of the soak sample.
 */
import { execFileSync } from 'node:child_process';
import { planLanes } from '../kubernetes/lanes.ts';
import { SAMPLED_SUITES } from '../soak/sample.ts';
import { installNewestNode, newestNode } from './newest-node.ts';
import type { Job } from './schedule.ts';
import { filesOf, isSoakFile, jobsOf, type Tier, tiers } from './tiers.ts';

export const STEPS = ['test', 'local', 'integration', 'kubernetes', 'containers', 'soak'] as const;
export type Step = (typeof STEPS)[number];

const ENTRIES = { kubernetes: 'test/kubernetes/enter.ts', containers: 'test/containers/enter.ts' };

function ciFilesOf(tier: Tier, root: string): readonly string[] {
  return filesOf(tier, root).filter((file) => !isSoakFile(file));
}

/** Installs and builds what the step's jobs need, once, so that they do not race to do it. */
export async function prepareStep(step: Step, root: string): Promise<void> {
  if (step === 'test') installNewestNode(root);
  if (step === 'soak') (await import('../support/servers/etcd.ts')).findEtcd();
  else if (step === 'kubernetes' || step === 'containers') {
    const args = [...process.execArgv, ENTRIES[step], '--prepare'];
    execFileSync(process.execPath, args, { cwd: root, stdio: ['ignore', 'inherit', 'inherit'] });
  } else {
    const tier = tiers[step === 'test' ? 'fast' : step];
    await tier.prepare?.(ciFilesOf(tier, root));
  }
}

export function planStep(step: Step, root: string): readonly Job[] {
  switch (step) {
    case 'kubernetes':
      return planLanes([], false).map(({ name }) => ({
        files: [`the Kubernetes lane ${name}`],
        program: [ENTRIES.kubernetes, `--lane=${name}`, '--prepared'],
        limitMinutes: 45,
        kind: 'kubernetes',
      }));
    case 'containers':
      return ciFilesOf(tiers.containers, root).map((file) => ({
        files: [file],
        program: [ENTRIES.containers, `--only=${file}`],
        limitMinutes: tiers.containers.limitMinutes,
        // The cluster has eight containers, and its tests expect leaders to keep a lease of two seconds.
        kind: file.includes('dockerfiles') ? 'computing' : 'demanding',
      }));
    case 'soak':
      return SAMPLED_SUITES.map(({ name, seed }) => ({
        files: [`the soak sample ${name}`],
        program: ['test/soak.ts', '--sample', `--real=${name}`, `--seed=${seed}`],
        limitMinutes: 15,
        kind: 'cluster',
      }));
    default: {
      const tier = tiers[step === 'test' ? 'fast' : step];
      const node = step === 'test' ? newestNode(root) : undefined;
      return jobsOf(tier, ciFilesOf(tier, root)).map((job) => ({ ...job, node }));
    }
  }
}
