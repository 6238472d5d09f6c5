import { isDeepStrictEqual } from 'node:util';
import { despite, waitUntil } from '../wait-until.ts';
import { type LocalInstance, NOT_SERVING } from './local-instance.ts';

/** A member that has restarted can show the leader's position before it has opened its binary port or run its roles. */
const STARTED = ['RolesConfigured', 'OperationError'];

/** Waits until the replica set has one leader, and all members have started, are in sync and have its rows. Returns the leader. */
export async function settled<Instance extends LocalInstance>(
  name: string,
  instances: readonly Instance[],
): Promise<Instance> {
  let last: unknown;
  const probe = async (): Promise<Instance | undefined> => {
    const statuses = await Promise.all(instances.map((instance) => instance.status(5000)));
    last = statuses;
    const views = statuses.map(({ replicaSet }) => replicaSet);
    const leaders = views.filter((view) => view?.writable === true);
    const leader = leaders[0];
    const isSettled =
      statuses.every(({ state }) => STARTED.includes(state)) &&
      leaders.length === 1 &&
      leader?.inSync.length === instances.length &&
      views.every((view) => isDeepStrictEqual(view?.position, leader.position));
    return isSettled ? instances[views.indexOf(leader)] : undefined;
  };
  try {
    return await waitUntil(`all instances of ${name} are equal`, despite(NOT_SERVING, probe));
  } catch (error) {
    throw new Error(`${name} does not settle: ${JSON.stringify(last)}`, { cause: error });
  }
}
