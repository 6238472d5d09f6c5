/** Finds what `tonearm deploy` deploys: the application, its manifest, and the operator's chart and Dockerfile. */
import { existsSync, realpathSync } from 'node:fs';
import path from 'node:path';
import { CommandError } from '../command-error.ts';
import { isExample } from '../commands/example.ts';
import { relative } from '../console.ts';
import { type Manifest, readManifests } from '../embedded/manifests.ts';
import { readPackageFile } from '../project/package-file.ts';

export const CLI = path.resolve(import.meta.dirname, '../..');
/** The root of Tonearm's repository, or undefined if the CLI runs from an installed package. */
export const CHECKOUT = existsSync(path.join(CLI, '../operator/Dockerfile'))
  ? path.dirname(CLI)
  : undefined;
/** `scripts/copy-deploy-files.mjs` fills this folder when the CLI is packed. */
export const SHIPPED = path.join(CLI, 'dist/shipped');
export const CHART = path.join(CHECKOUT ?? SHIPPED, 'charts/tonearm-operator');

export interface Source {
  readonly root: string;
  readonly isExample: boolean;
  readonly cluster: Manifest;
  /** All objects of the manifest file in their order, including the Cluster. */
  readonly manifests: readonly Manifest[];
}

export function readSource(given: string, manifestFile: string | undefined): Source {
  readPackageFile(path.resolve(given));
  const folder = realpathSync(given);
  const root = folder === CHECKOUT ? path.join(folder, 'examples/employees') : folder;
  const file = manifestFile ?? relative(path.join(root, 'cluster.yaml'));
  const manifests = readManifests(file);
  const [cluster, ...more] = manifests.filter(
    ({ kind, apiVersion }) => kind === 'Cluster' && apiVersion.startsWith('tonearm.dev/'),
  );
  if (cluster === undefined || more.length > 0)
    throw new CommandError(`${file} must have exactly one object of the kind Cluster`, 2);
  return { root, isExample: isExample(root), cluster, manifests };
}
