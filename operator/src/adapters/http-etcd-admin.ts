/**
 * A client for etcd's cluster and maintenance APIs. It uses the JSON gateway, which omits zero values and sends
 * integers as strings.
 */
import { timerMs } from '@tonearm/runtime/internal';
import { z } from 'zod';
import type { EtcdCall, EtcdMember, EtcdStatus } from '../core/etcd/facts.ts';
import type { TlsAccess } from '../ports/certificates.ts';
import { type EtcdAdmin, EtcdError } from '../ports/etcd-admin.ts';
import { openPodTransport, type PodTransport } from './pod-transport.ts';

const STATUS_TIMEOUT_MS = 2000;
const CHANGE_TIMEOUT_MS = 10_000;
const MAINTENANCE_TIMEOUT_MS = 30_000;

/**
 * The minimum time between two defragmentations of one etcd member. Defragmenting frees only unused space, and stalls
 * the member. If the database is still large afterwards, it is full of live data, so defragmenting again cannot help.
 */
const RECLAIM_PAUSE_MS = 30_000;

const idSchema = z.string().default('0');
const countSchema = z.coerce.number().default(0);

const statusSchema = z.object({
  header: z.object({ cluster_id: idSchema, member_id: idSchema, revision: countSchema }),
  leader: idSchema,
  dbSize: countSchema,
  errors: z.array(z.string()).default([]),
  isLearner: z.boolean().default(false),
});

const membersSchema = z.object({
  members: z.array(
    z.object({
      ID: idSchema,
      name: z.string().default(''),
      peerURLs: z.array(z.string()).default([]),
      isLearner: z.boolean().default(false),
    }),
  ),
});

const alarmsSchema = z.object({
  alarms: z.array(z.object({ memberID: idSchema, alarm: z.string().default('') })).default([]),
});

const errorSchema = z.object({ message: z.string() });

type Post = (path: string, body: object) => Promise<unknown>;

export class HttpEtcdAdmin implements EtcdAdmin {
  readonly #transport: PodTransport;
  /** When each endpoint was last defragmented. */
  readonly #reclaimedMs = new Map<string, number>();

  constructor(transport: PodTransport = openPodTransport()) {
    this.#transport = transport;
  }

  async close(): Promise<void> {
    await this.#transport.close();
  }

  async status(endpoint: string, tls?: TlsAccess): Promise<EtcdStatus | undefined> {
    const post = this.#poster(endpoint, tls, STATUS_TIMEOUT_MS);
    const reply = await post('maintenance/status', {}).catch(ignore);
    const { data } = statusSchema.safeParse(reply);
    if (data === undefined) return undefined;
    const mayHaveQuorum = data.leader !== '0' && !data.isLearner;
    return {
      clusterId: data.header.cluster_id,
      memberId: data.header.member_id,
      leaderId: data.leader,
      revision: data.header.revision,
      sizeBytes: data.dbSize,
      isFull: data.errors.some((error) => error.includes('NOSPACE')),
      members: mayHaveQuorum ? await this.#members(post).catch(ignore) : undefined,
    };
  }

  async perform(call: EtcdCall, tls?: TlsAccess): Promise<void> {
    const isSlow = call.kind === 'reclaim';
    const timeoutMs = isSlow ? MAINTENANCE_TIMEOUT_MS : CHANGE_TIMEOUT_MS;
    try {
      await this.#perform(call, this.#poster(call.endpoint, tls, timeoutMs));
    } catch (cause) {
      const reason = cause instanceof Error ? cause.message : String(cause);
      throw new EtcdError(reason, { cause });
    }
  }

  async #perform(call: EtcdCall, post: Post): Promise<unknown> {
    switch (call.kind) {
      case 'add-learner':
        return post('cluster/member/add', { peerURLs: [call.peerUrl], isLearner: true });
      case 'update-peer':
        return post('cluster/member/update', { ID: call.memberId, peerURLs: [call.peerUrl] });
      case 'promote':
      case 'remove':
        return post(`cluster/member/${call.kind}`, { ID: call.memberId });
      case 'move-leader':
        return post('maintenance/transfer-leadership', { targetID: call.memberId });
      case 'reclaim':
        return this.#reclaim(call.endpoint, call.revision, post);
      case 'disarm': {
        const { alarms } = alarmsSchema.parse(await post('maintenance/alarm', { action: 'GET' }));
        for (const alarm of alarms.filter((one) => one.alarm === 'NOSPACE')) {
          await post('maintenance/alarm', { action: 'DEACTIVATE', ...alarm });
        }
        return undefined;
      }
      default:
        return call satisfies never;
    }
  }

  async #reclaim(endpoint: string, revision: number, post: Post): Promise<void> {
    for (const [known, atMs] of this.#reclaimedMs) {
      if (performance.now() - atMs > RECLAIM_PAUSE_MS) this.#reclaimedMs.delete(known);
    }
    if (this.#reclaimedMs.has(endpoint)) throw new Error('the member was defragmented just now');
    await post('kv/compaction', { revision: String(revision), physical: true }).catch(
      (error: unknown) => {
        if (!String(error).includes('required revision has been compacted')) throw error;
      },
    );
    await post('maintenance/defragment', {});
    this.#reclaimedMs.set(endpoint, performance.now());
  }

  /**
   * Lists the etcd members. A linearizable read comes first, to prove that there is a quorum and to bring the queried
   * member up to date. Without that read, etcd 3.4 may return a stale list from its local state.
   */
  async #members(post: Post): Promise<readonly EtcdMember[]> {
    await post('kv/range', { key: btoa('health') });
    const reply = await post('cluster/member/list', {});
    return membersSchema.parse(reply).members.map(({ ID, name, peerURLs, isLearner }) => ({
      id: ID,
      name,
      peerUrl: peerURLs[0] ?? '',
      isLearner,
    }));
  }

  /** Returns a request function whose calls all share one deadline. */
  #poster(endpoint: string, tls: TlsAccess | undefined, timeoutMs: number): Post {
    const signal = AbortSignal.timeout(timerMs(timeoutMs));
    return async (path, body) => {
      const response = await this.#transport.send(`${endpoint}/v3/${path}`, {
        tls,
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify(body),
        signal,
      });
      const reply: unknown = JSON.parse(response.text);
      if (response.status < 300) return reply;
      throw new Error(errorSchema.safeParse(reply).data?.message ?? `HTTP ${response.status}`);
    };
  }
}

/** Turns a failed request into undefined, because an unresponsive member is a normal observation, not an error. */
function ignore(): undefined {
  return undefined;
}
