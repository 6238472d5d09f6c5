/** Finds what `tonearm deploy` deploys: the application, its manifest, and the operator's chart and Dockerfile. */
import { realpathSync } from 'node:fs';
import path from 'node:path';
import { CommandError } from '../command-error.ts';
import { isExample } from '../commands/example.ts';
import { relative } from '../console.ts';
import { type Manifest, readManifests } from '../embedded/manifests.ts';
import { CHECKOUT, SHIPPED } from '../own-files.ts';
import { readPackageFile } from '../project/package-file.ts';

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
