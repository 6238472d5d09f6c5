/** Sends a Cluster's status to each of its instances that lacks it. A reconcile never waits for this. */
import type { OperatorStatus } from '@tonearm/runtime/contract';
import type { ClusterStatus } from '../api/v1alpha1/cluster.ts';
import { type ClusterSnapshot, statusOf } from '../core/snapshot.ts';
import { statusForInstances } from '../core/status/status-for-instances.ts';
import { AdminApiError, type AdminTarget } from '../ports/admin-api.ts';
import { mapBounded } from './bounded.ts';

type Send = (target: AdminTarget, status: OperatorStatus) => Promise<void>;

interface Delivery {
  text: string;
  /** The processes that have `text`. An instance forgets it when it restarts. */
  readonly informed: Set<string>;
  isBusy: boolean;
}

const CALLS_MAX = 4;

export class StatusPublisher {
  readonly #send: Send;
  readonly #deliveries = new Map<string, Delivery>();

  constructor(send: Send) {
    this.#send = send;
  }

  /** Never rejects. What is skipped or fails is sent by a later reconcile. */
  async publish(key: string, snapshot: ClusterSnapshot, current: ClusterStatus): Promise<void> {
    const delivery = this.#deliveries.get(key) ?? { text: '', informed: new Set(), isBusy: false };
    this.#deliveries.set(key, delivery);
    if (delivery.isBusy) return;
    const status = statusForInstances(snapshot, current);
    const clusterUuid = snapshot.cluster.status?.uuid ?? '';
    const text = JSON.stringify(status);
    if (text !== delivery.text) delivery.informed.clear();
    Object.assign(delivery, { text, isBusy: true });
    await mapBounded(snapshot.instances, CALLS_MAX, async (instance) => {
      const own = statusOf(instance);
      if (own === undefined) return;
      const id = `${own.uuid} ${own.incarnation}`;
      if (delivery.informed.has(id)) return;
      const target = { address: instance.address, cluster: key, clusterUuid };
      if (await this.#deliver(target, status)) delivery.informed.add(id);
    });
    delivery.isBusy = false;
  }

  forget(key: string): void {
    this.#deliveries.delete(key);
  }

  async #deliver(target: AdminTarget, status: OperatorStatus): Promise<boolean> {
    try {
      await this.#send(target, status);
      return true;
    } catch (error) {
      // Version 0.1.0 has no such route, and is not asked again.
      return error instanceof AdminApiError && error.code === 'NOT_FOUND';
    }
  }
}
