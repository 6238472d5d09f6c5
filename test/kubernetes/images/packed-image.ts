/**
 * Builds the image of a new project with `tonearm pack docker`. It runs before the cluster starts, because the cluster
 * cannot reach an npm registry.
 */
import { copyFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { installWithApt } from '../../support/debian-packages.ts';
import { isOnPath } from '../../support/is-on-path.ts';
import { createInstalledProject } from '../../support/new-project.ts';
import { cacheFolder } from '../box/layout.ts';
import { run } from '../box/processes.ts';
import { buildNodeBaseImage } from './build-images.ts';

export const packed = {
  image: 'localhost/shop:0.1.0',
  archive: path.join(cacheFolder, 'packed', 'image.tar'),
  manifest: path.join(cacheFolder, 'packed', 'cluster.yaml'),
} as const;

const BASE = 'docker.io/library/node:24-slim';
const LIMIT_MS = 10 * 60_000;

/**
 * A wrapper script that runs the real buildah with its own storage and no network. The mounts and processes that
 * buildah creates are removed when it exits.
 */
const BUILDAH = `#!/bin/sh
here=$(dirname "$0")
if [ "$1" = build ]; then shift; set -- build --pull-never --network=host --isolation=chroot "$@"; fi
exec unshare --net --mount --pid --fork --kill-child --mount-proc \\
  /usr/bin/buildah --root "$here/root" --runroot "$here/run" "$@"
`;

export async function buildPackedImage(): Promise<void> {
  if (!isOnPath('buildah')) installWithApt('buildah');
  const folder = mkdtempSync(path.join(tmpdir(), 'tonearm-packed-'));
  try {
    const [buildah, base, cwd] = [`${folder}/buildah`, `${folder}/base.tar`, `${folder}/shop`];
    writeFileSync(buildah, BUILDAH, { mode: 0o755 });
    const { store, images } = await buildNodeBaseImage(BASE);
    const [, ...args] = store.dockerArchiveCommand(images, path.join(folder, 'index'));
    await run('tar', args.with(args.indexOf('-'), base));
    await run(buildah, ['pull', '--quiet', `docker-archive:${base}`]);

    const tonearm = await createInstalledProject(cwd);
    const env = { PATH: `${folder}${path.delimiter}${process.env['PATH'] ?? ''}` };
    const pack = [tonearm, 'pack', 'docker', '--engine=buildah'];
    await run(process.execPath, pack, { cwd, env, deadlineMs: LIMIT_MS });

    mkdirSync(path.dirname(packed.archive), { recursive: true });
    rmSync(packed.archive, { force: true });
    await run(buildah, ['push', packed.image, `docker-archive:${packed.archive}:${packed.image}`]);
    copyFileSync(path.join(cwd, 'cluster.yaml'), packed.manifest);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
