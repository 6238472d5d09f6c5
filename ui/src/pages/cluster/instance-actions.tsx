/** The actions in an instance's menu. Those that can do harm ask for confirmation first. */
import type { OperatorStatus } from '@tonearm/runtime/internal/contract';
import { graphql } from '../../api/client.ts';
import type {
  EditServerInput,
  InstanceFragment,
  ReplicaSetFragment,
} from '../../api/operations.ts';
import { type Overview, queries, rightsOf } from '../../api/queries.ts';
import type { Action } from '../../components/action-menu.tsx';
import { ask, inform } from '../../components/ask.tsx';
import { Copyable } from '../../components/copyable.tsx';
import { Choice, Field, TextArea } from '../../components/fields.tsx';
import { editCluster, scale } from '../../kubectl.ts';
import { setParams } from '../../shell/route.ts';
import { perform } from '../../shell/toasts.tsx';
import { isWritable } from './health.ts';

function edit(
  { uuid }: InstanceFragment,
  changes: Omit<EditServerInput, 'uuid'>,
): Promise<unknown> {
  return graphql('EditTopology', { servers: [{ uuid, ...changes }] });
}

function isManaged(): boolean {
  return queries.getQueryData<Overview>(['overview'])?.managed_by_operator === true;
}

function operator(): OperatorStatus | undefined {
  return queries.getQueryData<{ status: OperatorStatus | null }>(['operator'])?.status ?? undefined;
}

/**
 * Returns the menu action that changes an instance setting (`flag`). If the Kubernetes manifest controls that setting,
 * it returns an action that only explains where to change it. The operator lists such settings in the instance's label
 * `tonearm.dev/declared`.
 */
function unlessDeclared({ labels }: InstanceFragment, flag: string, action: Action): Action {
  const declared = labels?.find((label) => label?.name === 'tonearm.dev/declared')?.value;
  if (!isManaged() || declared?.split(',').includes(flag) !== true) return action;
  const explanation = (
    <>
      <p>
        The manifest sets <code>{flag}</code> under <code>instances</code>. Change it there:
      </p>
      <Copyable text={editCluster(operator())} />
    </>
  );
  return { ...action, run: () => inform('The operator owns this setting', explanation) };
}

export function instanceActions(
  instance: InstanceFragment,
  set: ReplicaSetFragment,
): readonly Action[] {
  const name = instance.alias ?? instance.uri;
  const electable = instance.electable === false;
  const leads = set.active_master.uuid === instance.uuid && isWritable(set);
  const { canWrite, isEditor } = rightsOf();
  const promote = { label: 'Promote to leader…', run: () => askToPromote(instance, set, name) };
  // An editor with grants may switch leaders, but not edit the topology.
  if (!canWrite) return isEditor && !leads && !leadsByPriority() ? [promote] : [];
  const actions: (Action | false)[] = [
    !leads && promote,
    { label: 'Edit zone and labels…', run: () => askToEdit(instance, name) },
    unlessDeclared(instance, 'electable', {
      label: electable ? 'Make electable' : 'Make non-electable',
      run: () =>
        perform(
          () => edit(instance, { electable }),
          `${name} ${electable ? 'may' : 'may no longer'} become leader`,
        ),
    }),
    unlessDeclared(
      instance,
      'disabled',
      instance.disabled
        ? {
            label: 'Enable',
            run: () => perform(() => edit(instance, { disabled: false }), `${name} is enabled`),
          }
        : { label: 'Disable…', run: () => askToDisable(instance, name) },
    ),
    { label: 'Expel…', isDangerous: true, run: () => askToExpel(instance, set, name) },
  ];
  return actions.filter((action) => action !== false);
}

function failoverMode(): string | undefined {
  return queries.getQueryData<Overview>(['overview'])?.failover_params.mode;
}

function leadsByPriority(): boolean {
  return failoverMode() === 'disabled' || failoverMode() === 'eventual';
}

function askToPromote(instance: InstanceFragment, set: ReplicaSetFragment, name: string): void {
  if (leadsByPriority()) {
    ask({
      title: 'The failover priority decides who leads',
      action: 'Edit the priority',
      onSubmit: async () => setParams({ edit: set.uuid }),
      children: (
        <p>
          In failover mode {failoverMode()}, move {name} to the top of the priority of {set.alias}.
        </p>
      ),
    });
    return;
  }
  ask({
    title: `Promote ${name}?`,
    action: 'Promote',
    done: `${name} is the leader of ${set.alias}`,
    onSubmit: ({ has }) =>
      graphql('Promote', { set: set.uuid, instance: instance.uuid, force: has('force') }),
    children: (
      <>
        <p>
          It becomes the leader of {set.alias}. Writes pause briefly during the switchover, and none
          are lost.
        </p>
        {rightsOf().canWrite && (
          <Choice
            name="force"
            label="Force"
            hint="Promote it even if it is not in sync. Acknowledged writes may be lost."
          />
        )}
      </>
    ),
  });
}

function askToDisable(instance: InstanceFragment, name: string): void {
  ask({
    title: `Disable ${name}?`,
    action: 'Disable',
    isDangerous: true,
    done: `${name} is disabled`,
    onSubmit: () => edit(instance, { disabled: true }),
    children: (
      <p>
        It stops taking part in config changes, replication and leadership. It keeps its data, and
        you can enable it again.
      </p>
    ),
  });
}

function askToExpel(instance: InstanceFragment, set: ReplicaSetFragment, name: string): void {
  if (isManaged()) {
    inform(
      'The operator manages the instances',
      <>
        <p>
          To remove the instance of {set.alias} with the highest number, scale the replica set down:
        </p>
        <Copyable text={scale(operator(), set.alias, set.servers.length - 1)} />
      </>,
    );
    return;
  }
  ask({
    title: `Expel ${name}?`,
    action: 'Expel',
    isDangerous: true,
    done: `${name} was expelled`,
    onSubmit: async ({ text }) => {
      if (text('name').trim() !== name) throw new Error(`Type "${name}" to confirm.`);
      await edit(instance, { expelled: true });
    },
    children: (
      <>
        <p>
          This removes it from the cluster permanently. It stops, and can return only as a new,
          empty instance.
        </p>
        <Field label="Type its name to confirm" name="name" placeholder={name} required />
      </>
    ),
  });
}

function askToEdit(instance: InstanceFragment, name: string): void {
  const lines = (instance.labels ?? [])
    .flatMap((label) => (label ? [`${label.name}=${label.value}`] : []))
    .join('\n');
  ask({
    title: `Edit ${name}`,
    action: 'Save',
    done: `${name} was saved`,
    onSubmit: ({ text, isChanged }) =>
      edit(instance, {
        zone: isChanged('zone') ? text('zone').trim() : null,
        labels:
          text('labels') === lines ? null : (text('labels').match(/\S.*/g) ?? []).map(labelOf),
      }),
    children: (
      <>
        <Field
          label="Zone"
          name="zone"
          defaultValue={instance.zone ?? ''}
          disabled={isManaged()}
          hint={
            isManaged() && 'The operator owns the zone. Set it under instances in the manifest:'
          }
        />
        {isManaged() && <Copyable text={editCluster(operator())} />}
        <TextArea
          label="Labels"
          name="labels"
          rows={4}
          defaultValue={lines}
          hint="One name=value per line."
        />
      </>
    ),
  });
}

function labelOf(line: string): { name: string; value: string } {
  const at = line.indexOf('=');
  if (at < 1) throw new Error(`The label "${line}" must be written as name=value.`);
  return { name: line.slice(0, at).trim(), value: line.slice(at + 1).trim() };
}
