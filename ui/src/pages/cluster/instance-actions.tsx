/** The actions in an instance's menu. Those that can do harm ask for confirmation first. */
import type { OperatorStatus } from '@tonearm/runtime/internal/contract';
import { graphql } from '../../api/client.ts';
import type { InstanceFragment, ReplicaSetFragment } from '../../api/operations.ts';
import { type Overview, queries, rightsOf } from '../../api/queries.ts';
import type { Action } from '../../components/action-menu.tsx';
import { ask, inform } from '../../components/ask.tsx';
import { Copyable } from '../../components/copyable.tsx';
import { Choice, Field, TextArea } from '../../components/fields.tsx';
import { editCluster } from '../../kubectl.ts';
import { setParams } from '../../shell/route.ts';
import { perform } from '../../shell/toasts.tsx';
import { isWorking } from './harm.ts';
import { isWritable } from './health.ts';
import {
  askToDemote,
  askToDisable,
  askToExpel,
  editInstance,
  nameOf,
  type Subject,
} from './remove-instance.tsx';

function cachedOverview(): Overview | undefined {
  return queries.getQueryData<Overview>(['overview']);
}

function isManaged(): boolean {
  return cachedOverview()?.managed_by_operator === true;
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

export function enableAction(instance: InstanceFragment): Action {
  return unlessDeclared(instance, 'disabled', {
    label: 'Enable',
    run: () =>
      perform(() => editInstance(instance, { disabled: false }), `${nameOf(instance)} is enabled`),
  });
}

/** Returns the actions that the instance's state and the user's rights allow. */
export function instanceActions(
  instance: InstanceFragment,
  set: ReplicaSetFragment,
): readonly Action[] {
  const overview = cachedOverview();
  if (overview === undefined) return [];
  const { canWrite, isEditor } = rightsOf();
  const promotion = mayLead(instance, set)
    ? [{ label: 'Promote to leader…', run: () => askToPromote(instance, set, nameOf(instance)) }]
    : [];
  if (canWrite) return [...promotion, ...topologyActions({ overview, instance, set })];
  // An editor with grants may switch leaders, but not force that, and not edit the topology.
  return isEditor && instance.in_sync !== false && !leadsByPriority() ? promotion : [];
}

function mayLead(instance: InstanceFragment, set: ReplicaSetFragment): boolean {
  const leads = set.active_master.uuid === instance.uuid && isWritable(set);
  return !leads && isWorking(instance) && instance.electable !== false;
}

function topologyActions(subject: Subject): readonly Action[] {
  const { overview, instance } = subject;
  const name = nameOf(instance);
  const isElectable = instance.electable !== false;
  // An instance rejects a request to disable or expel itself.
  const isOther = instance.uuid !== overview.self?.uuid;
  const makeElectable = (): void =>
    perform(() => editInstance(instance, { electable: true }), `${name} may become leader`);
  const actions: (Action | false)[] = [
    { label: 'Edit zone and labels…', run: () => askToEdit(instance, name) },
    unlessDeclared(
      instance,
      'electable',
      isElectable
        ? { label: 'Make non-electable…', run: () => askToDemote(subject) }
        : { label: 'Make electable', run: makeElectable },
    ),
    instance.disabled
      ? enableAction(instance)
      : isOther &&
        unlessDeclared(instance, 'disabled', {
          label: 'Disable…',
          run: () => askToDisable(subject),
        }),
    (isOther || isManaged()) && {
      label: 'Expel…',
      isDangerous: true,
      run: () => askToExpel(subject),
    },
  ];
  return actions.filter((action) => action !== false);
}

function failoverMode(): string | undefined {
  return cachedOverview()?.failover_params.mode;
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

function askToEdit(instance: InstanceFragment, name: string): void {
  const lines = (instance.labels ?? [])
    .flatMap((label) => (label ? [`${label.name}=${label.value}`] : []))
    .join('\n');
  ask({
    title: `Edit ${name}`,
    action: 'Save',
    done: `${name} was saved`,
    onSubmit: ({ text, isChanged }) =>
      editInstance(instance, {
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
