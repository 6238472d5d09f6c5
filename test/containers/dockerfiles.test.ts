/**
 * Builds both Dockerfiles with buildah and runs the resulting images. No image is pulled: the base image is assembled
 * from this machine's Node and npm. Packages come from the npm registry or from npm's cache.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { run } from '../kubernetes/box/processes.ts';
import { buildNodeBaseImage } from '../kubernetes/images/build-images.ts';
import { npmSettings } from '../kubernetes/images/npm-settings.ts';
import { PRINT_IF_BUNDLED } from '../support/bundled.ts';
import { onlyInSoak } from '../support/soak.ts';

const repository = path.resolve(import.meta.dirname, '..', '..');
/** With these arguments of `setpriv`, a build ends when the test's process does. */
const UNSHARE = ['--pdeathsig', 'KILL', 'unshare'];
const NAMESPACES = ['--mount', '--pid', '--fork', '--kill-child', '--mount-proc'];
const OFFLINE = ['--net', 'sh', '-c', 'ip link set lo up && exec "$@"', 'sh'];
const BUILD_TOOLS = 'typescript oxlint node testcontainers rolldown vite fast-check'.split(' ');
const BASE = 'docker.io/library/node:26-slim';

/**
 * Returns a function that runs buildah with its storage in `folder`. Only build commands have network access. The
 * mounts and processes that a command creates are removed when it exits.
 */
function buildahIn(folder: string): (...args: readonly string[]) => Promise<string> {
  const storage = ['--root', path.join(folder, 'root'), '--runroot', path.join(folder, 'run')];
  const options = {
    cwd: repository,
    env: { BUILDAH_ISOLATION: 'chroot' },
    deadlineMs: 15 * 60_000,
  };
  return (...args) => {
    const namespaces = [...NAMESPACES, ...(args[0] === 'build' ? [] : OFFLINE)];
    return run('setpriv', [...UNSHARE, ...namespaces, 'buildah', ...storage, ...args], options);
  };
}

const skip = (process.platform !== 'linux' || process.getuid?.() !== 0) && 'needs Linux and root';

describe('the Dockerfiles', { skip, concurrency: 2 }, () => {
  const folder = mkdtempSync(path.join(os.tmpdir(), 'tonearm-buildah-'));
  const archive = path.join(folder, 'base.tar');

  before(async () => {
    const { store, images } = await buildNodeBaseImage(BASE);
    const [, ...args] = store.dockerArchiveCommand(images, path.join(folder, 'index'));
    await run('tar', args.with(args.indexOf('-'), archive));
  });
  after(() => rmSync(folder, { recursive: true, force: true }));

  const build = async (file: string): Promise<Built> => {
    const buildah = buildahIn(mkdtempSync(path.join(folder, 's')));
    await buildah('pull', '--quiet', `docker-archive:${archive}`);
    const tag = `localhost/${path.dirname(file)}`;
    await buildah(
      'build',
      '--pull-never',
      '--network=host',
      ...(await npmSettings()),
      '-f',
      file,
      '-t',
      tag,
      '.',
    );
    const { OCIv1 } = JSON.parse(await buildah('inspect', '--type=image', tag)) as Inspected;
    const container = (await buildah('from', '--pull-never', tag)).trim();
    return {
      entrypoint: OCIv1.config.Entrypoint,
      run: (...command) => buildah('run', container, '--', ...command),
    };
  };

  it('build an operator that starts, without root and without build tools', async () => {
    const image = await build('operator/Dockerfile');
    // The operator loads all its code before it reads its settings, so this error proves that the image is complete.
    await assert.rejects(image.run(...image.entrypoint, '--workers=none'), /--workers \(TONEARM_/);
    await assertLean(image);
  });

  // The Kubernetes tests build and run an application's image too, with `tonearm deploy`.
  it(
    'build an application whose instance serves HTTP, without root and without build tools',
    onlyInSoak,
    async () => {
      const image = await build('examples/employees/Dockerfile');
      const script = `
      TONEARM_INSTANCE_NAME=one TONEARM_WORKDIR=/dev/shm/instance TONEARM_CLUSTER_COOKIE=test-cookie "$@" >&2 &
      until wget -q -O /dev/null http://127.0.0.1:8081/health/live; do kill -0 $! || exit 1; sleep 0.5; done
      kill $!; wait $!; echo "served, exit $?"`;
      assert.equal(
        await image.run('sh', '-c', script, 'sh', ...image.entrypoint),
        'served, exit 0\n',
      );
      await assertLean(image);
    },
  );
});

interface Inspected {
  readonly OCIv1: { readonly config: { readonly Entrypoint: readonly string[] } };
}

interface Built {
  readonly entrypoint: readonly string[];
  readonly run: (...command: readonly string[]) => Promise<string>;
}

async function assertLean(image: Built): Promise<void> {
  assert.equal(await image.run('id', '-u'), '65532\n');
  assert.equal(await image.run('node', ...PRINT_IF_BUNDLED), 'bundled\n');
  const packages = (await image.run('ls', '/app/node_modules')).split('\n');
  assert.deepEqual(
    packages.filter((name) => BUILD_TOOLS.includes(name)),
    [],
  );
}
