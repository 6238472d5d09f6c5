/** Finds the embedded Kubernetes API of a running `tonearm up` through its state directory, and reads from it. */
import { existsSync, readFileSync } from 'node:fs';
import { parse } from 'yaml';
import { z } from 'zod';
import { CommandError } from '../command-error.ts';
import { StateDirectory } from '../embedded/state-directory.ts';
import { sendTo } from './send-over.ts';

const kubeconfigSchema = z.object({
  clusters: z.array(z.object({ cluster: z.object({ server: z.string() }) })).min(1),
});

/**
 * Returns the URL of the embedded Kubernetes API, or undefined if no `tonearm up` is using this state directory. The
 * URL's path contains the secret that authorizes requests.
 */
export function localServer(directory: string): string | undefined {
  const state = new StateDirectory(directory);
  if (state.runningPid() === undefined || !existsSync(state.kubeconfigFile)) return undefined;
  const config = kubeconfigSchema.parse(parse(readFileSync(state.kubeconfigFile, 'utf8')));
  return config.clusters[0]?.cluster.server;
}

export async function readLocal(url: string, form = 'json'): Promise<unknown> {
  const response = await sendTo(url)('', { headers: { accept: `application/${form}` } });
  const text = await response.text();
  if (!response.ok) throw new CommandError(`${url} responded with status ${response.status}`);
  return JSON.parse(text);
}
