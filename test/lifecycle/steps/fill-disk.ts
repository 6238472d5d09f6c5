import assert from 'node:assert/strict';
import { cpSync, lstatSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import path from 'node:path';
import { reasonAgainstMounting, SmallDisk } from '../../support/faults/small-disk.ts';
import { isOneOf } from '../../support/wait-until.ts';
import { checkRows } from '../checks/rows.ts';
import { awaitSettled } from '../checks/settled.ts';
import { DISK_FULL, RESTARTING } from '../expected-errors.ts';
import { local } from '../local-world.ts';
import { storageName } from '../manifest.ts';
import { CLIENT_TIMEOUT_MS, messageOf, STATUS_LAG_MS, untilPasses } from '../patience.ts';
import { isCalm } from '../shape.ts';
import { onlyIf, type Step } from '../step.ts';
import { PROBES } from '../workload.ts';
import type { World } from '../world.ts';

const ROOMY = '2g';
/** The free space that the shrunken volume has. The step's own writes use it up. */
const LEFT_BYTES = 64 * 1024;

/**
 * `fill-disk:2` fills the volume of the second storage replica set, which must have one member. That instance must reject
 * writes and serve reads, and accept writes again without a restart once its volume has been expanded.
 */
export const fillDisk: Step = {
  name: 'fill-disk',
  causes: () => RESTARTING,
  weight: 0,
  weightIfFull: 14,
  choices(shape) {
    const sets = [1, 2, 3].slice(0, shape.sets).filter((set) => !shape.replicated.includes(set));
    return onlyIf(isCalm(shape), sets.map(String));
  },
  async run(world, set) {
    const { cluster, workload } = local(world);
    const obstacle = reasonAgainstMounting();
    if (obstacle !== false) {
      world.tell(`The step is skipped, because ${obstacle}`);
      return;
    }
    const pod = `${storageName(Number(set))}-0`;
    const folder = mkdtempSync(path.join(local(world).folder, 'disk-'));
    const disk = await moveVolume(world, pod, folder);
    const pid = cluster.pidOf(pod);
    await world.withFault([DISK_FULL], async () => {
      await workload.stopLoad();
      // An instance whose data has shrunk takes a snapshot soon after it starts. That would free space on the full volume.
      await cluster.takeSnapshot(pod);
      disk.shrink(LEFT_BYTES);
      const rejection = await untilPasses('a write to be rejected', async () => {
        const errors = await workload.writeMany(10 * PROBES, CLIENT_TIMEOUT_MS);
        return errors.find((error) => isOneOf([DISK_FULL], error)) ?? assert.fail(errors.join());
      });
      world.tell(messageOf(rejection));
      await checkRows(world);
      const isReported = (): Promise<void> => cluster.requireConditions({ Degraded: 'True' });
      await untilPasses('the full disk to be reported', isReported, STATUS_LAG_MS);
      disk.resize(ROOMY);
      await untilPasses('writes to resume', () => workload.requireWrites(), STATUS_LAG_MS);
    });
    assert.equal(cluster.pidOf(pod), pid, `${pod} has restarted.`);
    world.count('full disks');
  },
};

/** Restarts the pod with its volume on a file system of its own, where it stays until the run ends. */
async function moveVolume(world: World, pod: string, folder: string): Promise<SmallDisk> {
  const { cluster, disks } = local(world);
  const disk = new SmallDisk(folder, ROOMY);
  disk.mount();
  disks.push(disk);
  const [volume, pid] = [await cluster.volumeOf(pod), cluster.pidOf(pod)];
  process.kill(-pid, 'SIGSTOP');
  try {
    const filter = (file: string): boolean => !lstatSync(file).isSocket();
    cpSync(`${volume}/`, folder, { recursive: true, filter });
    rmSync(volume, { recursive: true });
    symlinkSync(folder, volume);
  } finally {
    process.kill(-pid, 'SIGKILL');
  }
  await cluster.awaitRestart(pod, pid);
  await awaitSettled(world);
  return disk;
}
