import assert from 'node:assert/strict';
import { after, before, it } from 'node:test';
import { key, requestType } from '../../../runtime/src/net/core/iproto/protocol.ts';
import type { IprotoClient, IprotoReply } from '../../support/clients/iproto-client.ts';
import type { LocalInstance } from '../../support/clusters/local-instance.ts';
import { ReplicaSet } from '../../support/clusters/replica-set.ts';
import { waitUntil } from '../../support/wait-until.ts';
import { application } from './fixtures/acknowledgement-application.ts';
import { startReplicaSet } from './support/clusters.ts';
import { describeSimulated } from './support/simulated-suite.ts';

function insert(client: IprotoClient, space: string, id: number): Promise<IprotoReply> {
  return new Promise((resolve) => {
    const body = [
      [key.SPACE_NAME, space],
      [key.TUPLE, [id]],
    ] as const;
    client.send(requestType.INSERT, body, resolve);
  });
}

describeSimulated('a replica set of two whose follower is frozen', () => {
  let set: ReplicaSet;
  let leader: LocalInstance;
  let client: IprotoClient;

  before(async () => {
    set = await startReplicaSet(application, { instances: 2, role: 'spaces' });
    leader = await set.settled();
    client = await set.connect(leader);
  });
  after(async () => {
    client.close();
    await set.stop();
  });

  it('acknowledges only writes to local spaces, names the missing follower, and resumes when it is back', async () => {
    const follower = set.instances.find((instance) => instance !== leader)!;
    const { uuid } = await follower.status();
    follower.pause();
    const answered: string[] = [];
    const safe = insert(client, 'safe', 1).then(({ error }) => answered.push(`safe ${error}`));
    const { error } = await insert(client, 'fast', 1);
    assert.deepEqual([error, answered], [0, []]);
    const issue = await waitUntil('the leader has an issue', async () => {
      const { issues } = await leader.status();
      return issues.find(({ topic }) => topic === 'synchronous-spaces');
    });
    assert.ok(issue.message.includes(`${follower.name} is not`), issue.message);
    const { replicaSet } = await leader.status();
    const [view] = replicaSet?.followers ?? [];
    assert.deepEqual([view?.uuid, view?.isInSync, view?.rowsBehind, answered], [uuid, true, 2, []]);
    assert.ok((view?.lagMs ?? 0) > 0 && (view?.idleMs ?? 0) > 0);
    follower.resume();
    await safe;
    assert.deepEqual(answered, ['safe 0']);
  });

  it('serves its metrics to Prometheus without a login', async () => {
    await set.settled();
    const response = await fetch(`http://127.0.0.1:${leader.httpPort}/metrics`);
    assert.match(response.headers.get('content-type') ?? '', /^text\/plain/);
    const text = await response.text();
    for (const line of [
      /^tnt_read_only\{alias="row-\d"\} 0$/m,
      /^tonearm_replication_rows_behind\{alias="row-\d",id="[-0-9a-f]+"\} 0$/m,
      /^tonearm_lost_rows\{alias="row-\d"\} 0$/m,
      /^tnt_slab_quota_used\{alias="row-\d"\} [1-9]\d+$/m,
    ]) {
      assert.match(text, line);
    }
  });
});
