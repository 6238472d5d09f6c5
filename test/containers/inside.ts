/**
 * Builds the images, loads them into the Docker engine, and runs the command in its arguments. `enter.ts` starts this
 * script, inside new namespaces if the test run needs its own engine.
 */
import { spawnSync } from 'node:child_process';
import path from 'node:path';
import { buildContainerImages } from '../kubernetes/images/build-images.ts';
import { isEngineThere, loadImages, startEngine } from './engine.ts';

interface Place {
  readonly folder: string;
  readonly etcd: string;
  readonly startsEngine: boolean;
}

const startedAt = Date.now();
const place = JSON.parse(process.env['TONEARM_CONTAINERS'] ?? '') as Place;
const [program = '', ...args] = process.argv.slice(2);

const [engine, { store, images }] = await Promise.all([
  place.startsEngine ? startEngine(place.folder) : Promise.resolve({}),
  buildContainerImages(place.etcd),
]);
Object.assign(process.env, engine);
if (!isEngineThere()) throw new Error('the Docker engine does not answer any more');
await loadImages(store, images, { scratch: path.join(place.folder, 'load'), environment: engine });
process.stdout.write(`containers: engine and images ready after ${Date.now() - startedAt} ms\n`);

process.exitCode = spawnSync(program, args, { stdio: 'inherit' }).status ?? 1;
