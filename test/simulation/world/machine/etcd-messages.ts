/** Translates between etcd's gRPC messages and the simulated store. A range is always one key or a prefix. */
import type { IRequestOp, ITxnRequest } from 'etcd3/lib/rpc.js';
import type {
  ProviderChange,
  ProviderWrite,
} from '../../../../runtime/src/state-provider/state-provider.ts';
import type { SimulatedStore } from '../../../../runtime/src/test-doubles/simulated/simulated-store.ts';

interface Server {
  readonly name: string;
  readonly store: SimulatedStore;
}

export function headerOf({ name, store }: Server): object {
  return { cluster_id: name, member_id: '1', revision: store.revision };
}

export function statusOf(server: Server): object {
  const raft = { leader: '1', raftTerm: 1, raftIndex: server.store.revision };
  return { header: headerOf(server), ...raft, version: 'simulated', dbSize: 0, errors: [] };
}

export function keysOf(
  { success = [] }: ITxnRequest,
  prefix: string,
): { kind: 'read' | 'transact'; keys: string[] } {
  const kind = success[0]?.request_range === undefined ? 'transact' : 'read';
  return { kind, keys: success.map((operation) => keyOf(operation).slice(prefix.length)) };
}

export function execute(server: Server, { compare = [], success = [] }: ITxnRequest): object {
  const { store } = server;
  if (success[0]?.request_range !== undefined) {
    const responses = success.map((operation) => {
      const key = keyOf(operation);
      const found = operation.request_range?.range_end
        ? store.list(key).entries
        : [store.get(key) ?? []].flat();
      return { response_range: { kvs: found.map(keyValueOf) } };
    });
    return { header: headerOf(server), responses };
  }
  const on = (target: string): typeof compare => compare.filter((one) => one.target === target);
  const { kind } = store.transact({
    equal: on('Value').map(({ key, value }) => ({ key: String(key), value: String(value) })),
    compare: on('Mod').map((one) => ({ key: String(one.key), revision: Number(one.mod_revision) })),
    writes: success.map(writeOf),
  });
  return { header: headerOf(server), succeeded: kind === 'applied' };
}

export function eventsFrom(store: SimulatedStore, revision: number, prefix: string): object {
  if (revision <= store.compacted) return { canceled: true, compact_revision: store.compacted };
  const events = store
    .changesFrom(revision, prefix)
    .map((change) => ({ type: change.value === null ? 'DELETE' : 'PUT', kv: keyValueOf(change) }));
  return { events };
}

function keyOf(operation: IRequestOp): string {
  return String(
    (operation.request_range ?? operation.request_put ?? operation.request_delete_range)?.key,
  );
}

function writeOf(operation: IRequestOp): ProviderWrite {
  const key = keyOf(operation);
  const put = operation.request_put;
  return put === undefined
    ? { kind: 'delete', key }
    : { kind: 'put', key, value: String(put.value) };
}

function keyValueOf({ key, value, revision }: ProviderChange): object {
  return { key, value, mod_revision: revision };
}
