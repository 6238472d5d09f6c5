/** Collects the recent load measurements (request rates, latency, CPU and memory) of the cluster's instances. */
import { z } from 'zod';
import {
  type Activity,
  type ActivityPoint,
  activityPointSchema,
} from '../../contract/admin/activity.ts';
import type { Topology } from '../../contract/cluster-config.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { callPeer, serve } from '../../net/peer-method.ts';
import { type InternalHandlers, PeerError, type Peers } from '../../net/peers.ts';
import { adminMethods } from '../peer-methods.ts';
import { ActivityCopies, type Member } from './activity-copies.ts';
import { mergeActivity } from './core/merge-activity.ts';

const TIMEOUT_MS = 2000;
/**
 * The timeout for fetching the copy of an instance's load measurements that its neighbour keeps. When a restarted
 * instance is asked for its measurements, it may first have to fetch that copy. The asker waits only `TIMEOUT_MS`, so
 * this timeout must be shorter.
 */
const COPY_TIMEOUT_MS = 1000;
const pointsSchema = z.array(activityPointSchema);

interface Options {
  readonly uuid: string;
  readonly clock: Clock;
  readonly peers: Peers;
  readonly topology: () => Topology;
  readonly own: (sinceMs: number) => readonly ActivityPoint[];
}

export class ClusterActivity {
  readonly #options: Options;
  readonly #copies: ActivityCopies;
  readonly #stopped = new AbortController();

  constructor(options: Options) {
    this.#options = options;
    const { uuid, clock, peers, own } = options;
    this.#copies = new ActivityCopies({
      uuid,
      clock,
      members: () => this.#members(),
      measured: own,
      askOwn: (member, sinceMs) => this.#ask(member, sinceMs),
      askCopy: ({ http_uri: address }, name, sinceMs) => {
        const limit = { timeoutMs: COPY_TIMEOUT_MS, signal: this.#stopped.signal };
        const request = { name, sinceMs };
        return pointsOf(callPeer(peers, address, adminMethods.activityCopy, request, limit));
      },
    });
  }

  handlers(): InternalHandlers {
    const copies = this.#copies;
    return new Map([
      serve(adminMethods.activity, (sinceMs) => copies.own(sinceMs)),
      serve(adminMethods.activityCopy, async ({ name, sinceMs }) => copies.copyOf(name, sinceMs)),
    ]);
  }

  run(signal: AbortSignal): Promise<void> {
    signal.addEventListener('abort', () => this.#stopped.abort(signal.reason), { once: true });
    return this.#copies.run(signal);
  }

  /**
   * Returns the load measurements since `sinceMs` of the instance with the UUID `instance`, or by default the combined
   * measurements of all enabled instances.
   */
  async read(sinceMs: number, instance?: string): Promise<Activity> {
    const members = this.#members(instance);
    if (members.length === 0) {
      if (instance === undefined) return { points: [...this.#options.own(sinceMs)], missing: [] };
      const message = `Instance ${instance} is not in the cluster.`;
      throw new ClusterError('NOT_FOUND', { field: 'instance', message });
    }
    const answers = await Promise.all(members.map((member) => this.#ask(member, sinceMs)));
    const histories = await Promise.all(
      members.map(
        async (member, at) => answers[at] ?? (await this.#copies.kept(member, sinceMs)) ?? [],
      ),
    );
    return {
      points: mergeActivity(histories),
      missing: members.filter((_, at) => answers[at] === undefined).map(({ alias }) => alias),
    };
  }

  #members(instance?: string): readonly Member[] {
    return Object.entries(this.#options.topology().servers).flatMap(([uuid, server]) => {
      if (server === 'expelled') return [];
      return (instance === undefined ? !server.disabled : uuid === instance)
        ? [{ ...server, uuid }]
        : [];
    });
  }

  #ask(member: Member, sinceMs: number): Promise<readonly ActivityPoint[] | undefined> {
    const { uuid, peers } = this.#options;
    if (member.uuid === uuid) return this.#copies.own(sinceMs);
    const limit = { timeoutMs: TIMEOUT_MS, signal: this.#stopped.signal };
    return pointsOf(callPeer(peers, member.http_uri, adminMethods.activity, sinceMs, limit));
  }
}

/** Returns the activity points in a peer's reply, or undefined if the call failed or the reply is invalid. */
async function pointsOf(reply: Promise<unknown>): Promise<readonly ActivityPoint[] | undefined> {
  try {
    return pointsSchema.safeParse(await reply).data;
  } catch (error) {
    if (error instanceof PeerError || error instanceof ClusterError) return undefined;
    throw error;
  }
}
