/**
 * Finishes a config change that was interrupted because the operator died. A config change is a two-phase commit, and
 * locks each instance until that instance learns the outcome. If any instance has committed the change, the outcome is
 * decided, and this rule sends the commit to the instances that are still locked by it.
 *
 * An instance that is locked by any other change is left alone. Either that change's coordinator continues it, or the
 * instances decide its outcome among themselves.
 */
import type { ClusterSnapshot } from '../../snapshot.ts';
import { statusOf } from '../../snapshot.ts';
import type { Verdict } from '../../verdict.ts';
import { act, wait } from '../../verdict.ts';

export function finishChange({ config, instances }: ClusterSnapshot): readonly Verdict[] {
  const locked = instances.flatMap((instance) => {
    const changeId = statusOf(instance)?.preparedChangeId ?? null;
    return changeId === null
      ? []
      : [{ name: instance.podName, address: instance.address, changeId }];
  });
  const [first] = locked;
  if (first === undefined) return [];
  const committed = config?.meta.changeId;
  const waiting = locked.filter(({ changeId }) => changeId === committed);
  if (committed !== undefined && waiting.length > 0) {
    const addresses = waiting.map(({ address }) => address);
    return [
      act(
        [{ kind: 'finish-change', changeId: committed, addresses }],
        'FinishingChange',
        `Telling ${waiting.map(({ name }) => name).join(', ')} that config version ${config?.meta.version ?? 0} is committed.`,
      ),
    ];
  }
  return [
    wait(
      'ConfigLocked',
      `Instance ${first.name} is locked by a config change that has not been decided yet.`,
    ),
  ];
}
