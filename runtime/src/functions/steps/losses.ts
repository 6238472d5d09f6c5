/**
 * Finds out whether an attempt or a hold is older than a loss of acknowledged writes, such as a forced promotion or the
 * restore of one replica set. The protocol reads a missing decision as "never committed", and a missing intent as "already
 * applied". After a loss, neither follows, so what is left is *orphaned* and waits for a person.
 *
 * The ID of an attempt or a hold begins with the replica set and the term that made it, so no clock is involved.
 */
import type { PeerRequest } from '../../net/peer-method.ts';
import { stepMethods } from './peer-methods.ts';
import { requireSettling, type StepHost } from './step-host.ts';

const ASK_MS = 400;

export function newId({ storage, random }: StepHost): string {
  const { replicaSetUuid, term } = storage();
  return `${replicaSetUuid}:${term.promisedTerm}:${random.uuid()}`;
}

/** Returns whether this replica set has made the ID before its last loss. */
export function precedesOwnLoss(host: StepHost, id: string): boolean {
  const [maker, term] = id.split(':');
  return maker === host.storage().replicaSetUuid && Number(term) < host.lossTerm();
}

/** `bucketId` is the bucket in which the ID was made, and which this replica set owns now. Rejects if it cannot tell. */
export async function precedesLoss(host: StepHost, id: string, bucketId: number): Promise<boolean> {
  const [maker = '', term] = id.split(':');
  if (maker === host.storage().replicaSetUuid) return precedesOwnLoss(host, id);
  if (host.isRemade(bucketId)) return true;
  // The maker was drained, or belongs to the cluster that this one was restored from. Neither separates two halves.
  if (!host.hasReplicaSet(maker)) return false;
  const question = { replicaSetUuid: maker };
  return Number(term) < (await host.router.ask(maker, stepMethods.lossTerm, question, ASK_MS));
}

/** Serves the replica set to which a bucket has moved. */
export async function answerLossTerm(
  host: StepHost,
  { replicaSetUuid }: PeerRequest<typeof stepMethods.lossTerm>,
): Promise<number> {
  requireSettling(host, replicaSetUuid);
  return host.lossTerm();
}
