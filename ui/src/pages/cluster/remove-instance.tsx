/** The dialogs that take an instance out of service, for a while or permanently. */
import type { ReactNode } from 'react';
import { graphql } from '../../api/client.ts';
import type {
  EditServerInput,
  InstanceFragment,
  ReplicaSetFragment,
} from '../../api/operations.ts';
import { type Overview, useOperator, useOverview } from '../../api/queries.ts';
import { ask, inform } from '../../components/ask.tsx';
import { Copyable } from '../../components/copyable.tsx';
import { Notice } from '../../components/states.tsx';
import { plural } from '../../format.ts';
import { ordinalOf, quote, replacePod, scale, scaledWith } from '../../kubectl.ts';
import { setParams } from '../../shell/route.ts';
import { ConfirmHarm, Guarded, Harm, NameField, requireName } from './confirm-harm.tsx';
import { harmOfDemoting, harmOfLosing } from './harm.ts';
import { isDown } from './health.ts';

export interface Subject {
  readonly overview: Overview;
  readonly set: ReplicaSetFragment;
  readonly instance: InstanceFragment;
}

export function nameOf({ alias, uri }: InstanceFragment): string {
  return alias ?? uri;
}

export function editInstance(
  { uuid }: InstanceFragment,
  changes: Omit<EditServerInput, 'uuid'>,
): Promise<unknown> {
  return graphql('EditTopology', { servers: [{ uuid, ...changes }] });
}

/** Follows the cluster while a dialog is open, so that the warning appears if another member fails meanwhile. */
function useSubject(opened: Subject): Subject {
  const overview = useOverview().data ?? opened.overview;
  const set = overview.sets.find(({ uuid }) => uuid === opened.set.uuid) ?? opened.set;
  const instance = set.servers.find(({ uuid }) => uuid === opened.instance.uuid) ?? opened.instance;
  return { overview, set, instance };
}

export function askToDemote(subject: Subject): void {
  const name = nameOf(subject.instance);
  ask({
    title: `Make ${name} non-electable?`,
    action: 'Make non-electable',
    done: `${name} may no longer become leader`,
    onSubmit: async (values) => {
      requireName(values, name);
      await editInstance(subject.instance, { electable: false });
    },
    children: <Demoting {...subject} />,
  });
}

function Demoting(opened: Subject): ReactNode {
  const { instance, set } = useSubject(opened);
  return (
    <>
      <p>It keeps replicating, but does not lead {set.alias} until you make it electable again.</p>
      <ConfirmHarm harm={harmOfDemoting(instance, set)} name={nameOf(instance)} />
    </>
  );
}

export function askToDisable(subject: Subject): void {
  const { overview, instance } = subject;
  const name = nameOf(instance);
  if (instance.status === 'unreachable' && overview.failover_params.state_provider === null) {
    inform(`Disable ${name} from the command line`, <DisablingStopped {...subject} />);
    return;
  }
  ask({
    title: `Disable ${name}?`,
    action: 'Disable',
    isDangerous: true,
    done: `${name} is disabled`,
    onSubmit: async (values) => {
      requireName(values, name);
      await editInstance(instance, { disabled: true });
    },
    children: <Disabling {...subject} />,
  });
}

function Disabling(opened: Subject): ReactNode {
  const { overview, instance, set } = useSubject(opened);
  return (
    <>
      <p>
        It stops taking part in config changes, replication and leadership. It keeps its data, and
        you can enable it again.
      </p>
      {overview.managed_by_operator && isDown(instance) && (
        <Notice tone="warn">
          It is restarted automatically. If you disable it, it stays out of service after that.
        </Notice>
      )}
      <ConfirmHarm harm={harmOfLosing(overview, instance, set)} name={nameOf(instance)} />
    </>
  );
}

function DisablingStopped(opened: Subject): ReactNode {
  const { overview, instance, set } = useSubject(opened);
  const name = nameOf(instance);
  return (
    <>
      <p>
        Without a state provider, a config change needs every enabled instance, and this one does
        not respond. Make sure that it is stopped, because a leader that is only unreachable keeps
        writing.
      </p>
      <Guarded harm={harmOfLosing(overview, instance, set)} name={name}>
        <Copyable text={`tonearm repair disable ${quote(name)}`} />
      </Guarded>
    </>
  );
}

export function askToExpel(subject: Subject): void {
  const { overview, instance, set } = subject;
  const name = nameOf(instance);
  if (overview.managed_by_operator) inform(`Remove ${name}`, <ScalingDown {...subject} />);
  else if (set.servers.length === 1 && (set.bucket_count ?? 0) > 0) askToDrain(set, name);
  else
    ask({
      title: `Expel ${name}?`,
      action: 'Expel',
      isDangerous: true,
      done: `${name} was expelled`,
      onSubmit: async (values) => {
        requireName(values, name);
        await editInstance(instance, { expelled: true });
      },
      children: <Expelling {...subject} />,
    });
}

function askToDrain(set: ReplicaSetFragment, name: string): void {
  ask({
    title: `Drain ${set.alias} first`,
    action: 'Edit the weight',
    onSubmit: async () => setParams({ edit: set.uuid }),
    children: (
      <p>
        {name} has the only copy of {plural(set.bucket_count ?? 0, 'bucket')}. Set the weight of{' '}
        {set.alias} to 0, and expel it once they have moved.
      </p>
    ),
  });
}

function Expelling(opened: Subject): ReactNode {
  const { overview, instance, set } = useSubject(opened);
  return (
    <>
      <p>
        This removes it from the cluster permanently. It stops, and can return only as a new, empty
        instance.
      </p>
      <Harm harm={harmOfLosing(overview, instance, set)} />
      <NameField name={nameOf(instance)} />
    </>
  );
}

function ScalingDown(opened: Subject): ReactNode {
  const { overview, instance, set } = useSubject(opened);
  const operator = useOperator(overview);
  const name = nameOf(instance);
  const last = set.servers.map(nameOf).reduce((a, b) => (ordinalOf(b) > ordinalOf(a) ? b : a));
  if (last !== name)
    return (
      <>
        <p>
          This instance cannot be removed by itself, because Kubernetes removes the pod with the
          highest number first. To make {set.alias} smaller, choose Expel on {last}.
        </p>
        <p>To give {name} a new, empty volume instead, run this while it is a follower:</p>
        <Copyable text={replacePod(operator, name)} />
      </>
    );
  const replicas = ordinalOf(name);
  const siblings = scaledWith(operator, set.alias);
  // A template's `replicas` applies to all of its replica sets at once.
  const isRemoved = (one: InstanceFragment, { alias }: ReplicaSetFragment): boolean =>
    siblings.includes(alias) && ordinalOf(nameOf(one)) >= replicas;
  const sets = overview.sets.map((each) => ({
    ...each,
    servers: each.servers.filter((one) => !isRemoved(one, each)),
  }));
  const removed = overview.sets.flatMap((each) =>
    each.servers.filter((one) => isRemoved(one, each)).map((one) => ({ one, each })),
  );
  const harm = removed.flatMap(({ one, each }) => harmOfLosing({ ...overview, sets }, one, each));
  return (
    <Guarded harm={[...new Set(harm)]} name={name}>
      <p>
        The operator manages the instances. This command removes{' '}
        {removed.map(({ one }) => nameOf(one)).join(', ')}
        {siblings.length > 1 && ', because one template sets the size of their replica sets'}.
        {replicas === 0 && set.weight !== null && ' The buckets move to the other storages first.'}
      </p>
      <Copyable text={scale(operator, set.alias, replicas)} />
    </Guarded>
  );
}
