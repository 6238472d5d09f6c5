/** Waits until a node that has joined the cluster can run pods. */
import { waitUntil } from '../../support/wait-until.ts';
import { type HasConditions, isReady } from '../objects.ts';
import { connectAsAdmin } from './api.ts';
import type { Layout, NodeAddresses } from './layout.ts';

export async function waitUntilUsable(layout: Layout, node: NodeAddresses): Promise<void> {
  const api = connectAsAdmin(layout);
  const isNodeReady = async (): Promise<boolean> =>
    isReady((await api.read(`/api/v1/nodes/${node.name}`)) as HasConditions | undefined);
  await waitUntil(`node ${node.name} to be ready`, isNodeReady, 180_000, 200);
  const account = '/api/v1/namespaces/default/serviceaccounts/default';
  await waitUntil('the default service account', () => api.read(account), 120_000, 200);
}
