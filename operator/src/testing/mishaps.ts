/** Edits and deletions that a user can make in the model, and a user who then does what the condition `Stalled` says. */
import assert from 'node:assert/strict';
import type { ReplicaSetTemplate } from '../api/v1alpha1/cluster.ts';
import { REFERENCE_GRACE_MS } from '../core/references/grace.ts';
import { timeOf } from '../core/status/conditions.ts';
import { buildCluster, EMPLOYEES } from './cluster-objects.ts';
import { CoordinatedWorld } from './coordinated-world.ts';
import { kstatusOf } from './kstatus.ts';

const BUCKETS = 18;
const ROUNDS_MAX = 250;
/** A stall counts once it has outlasted the start of a pod and an election. */
const PATIENCE_ROUNDS = 5;

export type Mishap =
  | readonly ['scale', string, number]
  | readonly ['reconcile', number]
  | readonly ['image' | 'delete PVC' | 'delete PVCs' | 'delete ReplicaSet', string]
  | readonly ['delete Cluster' | 'delete cookie' | 'delete etcd PVCs'];

export function productionWorld(image = 'employees:1'): CoordinatedWorld {
  const replicaSets = EMPLOYEES.map((template) => ({ ...template, initialReplicas: 2 }));
  const world = new CoordinatedWorld(buildCluster({ image, bucketCount: BUCKETS, replicaSets }));
  for (let round = 0; round < 8; round++) world.reconcile();
  return world;
}

export function suffer(world: CoordinatedWorld, mishap: Mishap): void {
  switch (mishap[0]) {
    case 'scale':
      return world.scale(mishap[1], mishap[2]);
    case 'reconcile':
      return reconcile(world, mishap[1]);
    case 'image':
      return void world.declare({ image: mishap[1] });
    case 'delete PVC':
    case 'delete PVCs':
      return deletePvcs(world, mishap[1]);
    case 'delete ReplicaSet':
      return world.deleteReplicaSet(mishap[1]);
    case 'delete Cluster':
      return applyAgain(world);
    case 'delete cookie':
      world.cookie = undefined;
      return;
    default:
      return world.inSync.clear();
  }
}

/** Reconciles until the cluster is current, and returns the reasons of the stalls that needed a decision on the way. */
export function recover(world: CoordinatedWorld): readonly string[] {
  const decisions: string[] = [];
  for (let round = 0, stalled = 0; round < ROUNDS_MAX; round++) {
    world.reconcile();
    const status = kstatusOf(world.cluster);
    if (isCurrent(world)) {
      assertWorks(world);
      return decisions;
    }
    // Nothing in this model brings a deleted Secret back, so the wait for it is skipped.
    const waiting = world.condition('ReferenceMissing');
    if (waiting !== undefined)
      waiting.lastTransitionTime = timeOf(world.nowMs - REFERENCE_GRACE_MS);
    stalled = status === 'Failed' ? stalled + 1 : 0;
    if (stalled < PATIENCE_ROUNDS) continue;
    const { reason = '', message = '' } = world.condition('Stalled') ?? {};
    // Advice is repeated until it has had its effect.
    if (decisions.at(-1) !== reason) decisions.push(reason);
    // With every volume gone, the only advice is to start over.
    if (reason === 'DataLost') return decisions;
    followAdvice(world, reason, message);
    stalled = 0;
  }
  return assert.fail(`a dead end after ${decisions.join()}: ${JSON.stringify(world.plan().trace)}`);
}

function isCurrent(world: CoordinatedWorld): boolean {
  return (
    kstatusOf(world.cluster) === 'Current' && world.condition('Degraded')?.reason !== 'Rechecking'
  );
}

function assertWorks(world: CoordinatedWorld): void {
  assert.equal(world.buckets.all().length, BUCKETS);
  assert.equal(world.condition('Degraded')?.status, 'False');
  assert.deepEqual(world.joined(), world.podsWith(world.cluster.spec.image));
  assert.equal(world.joined().length, world.pods.size);
}

function followAdvice(world: CoordinatedWorld, reason: string, message: string): void {
  const annotation = /kubectl annotate -n data --overwrite trs\/(\S+) (\S+)=([\w-]+)/.exec(message);
  if (annotation !== null) {
    const [, set = '', name = '', uuid = ''] = annotation;
    world.buckets.mayLose.add(uuid);
    world.annotate(set, { [name]: uuid });
    if (message.includes(`kubectl delete -n data trs/${set} `)) world.deleteReplicaSet(set);
  } else if (message.includes('kubectl delete -n data pods -l ')) {
    for (const pod of [...world.pods]) world.deletePod(pod);
  } else if (message.includes('run: kubectl tonearm rebalance remake')) {
    world.buckets.remake(BUCKETS);
  } else if (/raise the count/i.test(message)) {
    countStorages(world, (count) => count + 1);
  } else {
    assert.match(message, /correct or revert the spec|Role failed/i, `${reason}: ${message}`);
    world.declare({ image: 'employees:fixed' });
  }
}

function reconcile(world: CoordinatedWorld, rounds: number): void {
  for (let round = 0; round < rounds; round++) world.reconcile();
}

function countStorages(world: CoordinatedWorld, edit: (count: number) => number): void {
  const edited = (one: ReplicaSetTemplate): ReplicaSetTemplate =>
    one.name === 'storage' ? { ...one, count: edit(one.count) } : one;
  world.declare({ replicaSets: world.cluster.spec.replicaSets.map(edited) });
}

/** `prefix` is the name of a pod or of a replica set. */
function deletePvcs(world: CoordinatedWorld, prefix: string): void {
  for (const pod of [...world.pods].filter((one) => one.startsWith(prefix))) {
    world.deletePod(pod);
    world.loseDisk(pod);
  }
}

function applyAgain(world: CoordinatedWorld): void {
  const { status: _status, metadata, ...cluster } = world.cluster;
  const uid = `0a000000-0000-4000-8000-${String(world.nowMs).slice(0, 12)}`;
  world.replaceCluster({ ...cluster, metadata: { ...metadata, uid, generation: 1 } });
  world.tick();
}
