/** Tells whether a bundle is current. Its folder has a stamp with the hash of its sources and the names of its files. */
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

const root = path.resolve(fileURLToPath(import.meta.url), '../../..');

export const STAMP = '.bundle.json';

/** @typedef {{ folder: string, inputs: readonly string[] }} Bundle */

/** @type {Bundle} */
export const RUNTIME = {
  folder: path.join(root, 'runtime/dist'),
  inputs: ['runtime/src', 'runtime/package.json'],
};

/** @type {Bundle} */
export const CLI = {
  folder: path.join(root, 'cli/dist'),
  inputs: ['cli/src', 'operator/src', 'operator/package.json', ...RUNTIME.inputs],
};

/**
 * @param {Bundle} bundle
 * @returns {string}
 */
export function sourceHash(bundle) {
  const hash = createHash('sha256');
  for (const file of [...bundle.inputs, 'scripts/bundle', 'package-lock.json'].flatMap(filesIn))
    hash.update(`${file}\0`).update(readFileSync(path.join(root, file)));
  return hash.digest('hex');
}

/**
 * @param {string} folder
 * @returns {{ sources?: string, files: readonly string[] }}
 */
export function readStamp(folder) {
  const file = path.join(folder, STAMP);
  return existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : { files: [] };
}

/**
 * @param {Bundle} bundle
 * @returns {boolean}
 */
export function isCurrent(bundle) {
  const { sources, files } = readStamp(bundle.folder);
  const isThere = (name) => existsSync(path.join(bundle.folder, name));
  return sources !== undefined && files.every(isThere) && sources === sourceHash(bundle);
}

function filesIn(input) {
  if (input.endsWith('.json')) return existsSync(path.join(root, input)) ? [input] : [];
  return readdirSync(path.join(root, input), { recursive: true })
    .filter((name) => /(?<!\.test)\.(ts|mjs|json)$/.test(name) && !/(^|\/)\./.test(name))
    .sort()
    .map((name) => path.join(input, name));
}
