/**
 * Unpacks the images once, into a containerd folder that is kept between runs. Each node starts with a hard-linked copy
 * of that folder, which is much faster than importing the images.
 */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import type { BuiltImages } from '../images/build-images.ts';
import { cacheFolder } from './layout.ts';
import { run } from './processes.ts';

const folder = path.join(cacheFolder, 'unpacked');
const lock = path.join(cacheFolder, 'unpacked.lock');

/** While an image replaces an older one, a layer that they share can disappear. A second import unpacks it again. */
const importScript = `set -o pipefail
mount -t tmpfs tmpfs /run
printf 'version = 2\\ndisabled_plugins = ["io.containerd.grpc.v1.cri"]\\n' >/run/containerd.toml
containerd --config /run/containerd.toml --root "$0" --log-level error &
until ctr version >/dev/null 2>&1; do kill -0 $!; sleep 0.2; done
load() { "$@" | ctr -n k8s.io images import -; }
load "$@" || load "$@"
kill $!
wait`;

/** Hard-links folder `$0` into `$1`, but really copies containerd's databases, because they are modified in place. */
const copyScript = `cp -al "$0/." "$1"
cd "$0"
find . -maxdepth 2 -name '*.db' -exec cp --remove-destination {} "$1/{}" ';'`;

export async function unpackImages({ store, images }: BuiltImages): Promise<void> {
  const note = path.join(folder, 'images.json');
  const known = existsSync(note) ? readFileSync(note, 'utf8') : '{}';
  const unpacked = JSON.parse(known) as Record<string, string>;
  const missing = images.filter(({ name, manifest }) => unpacked[name] !== manifest.digest);
  if (missing.length === 0) return;
  mkdirSync(folder, { recursive: true });
  await run(
    'flock',
    [
      ...[lock, 'unshare', '--net', '--mount', '--pid', '--fork', '--kill-child', '--mount-proc'],
      ...['bash', '-ec', importScript, path.join(folder, 'root')],
      ...store.archiveCommand(missing, path.join(folder, 'index')),
    ],
    { deadlineMs: 10 * 60_000 },
  );
  for (const { name, manifest } of missing) unpacked[name] = manifest.digest;
  writeFileSync(note, JSON.stringify(unpacked));
}

export async function copyUnpackedImages(to: string): Promise<void> {
  mkdirSync(to, { recursive: true });
  await run('flock', ['--shared', lock, 'bash', '-ec', copyScript, path.join(folder, 'root'), to]);
}
