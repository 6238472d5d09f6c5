/** Creating, joining and editing replica sets. */
import { type ReactNode, useState } from 'react';
import { graphql } from '../../api/client.ts';
import type {
  EditReplicasetInput,
  InstanceFragment,
  ReplicaSetFragment,
} from '../../api/operations.ts';
import { type Overview, useOperator, useRights } from '../../api/queries.ts';
import { Copyable } from '../../components/copyable.tsx';
import { FormDialog } from '../../components/dialog.tsx';
import { Choice, Field, type FormValues, NumberField, Select } from '../../components/fields.tsx';
import { Icon } from '../../components/icon.tsx';
import { Notice } from '../../components/states.tsx';
import { ordinalOf, patchSet, scale, scaledWith, siblingsOf } from '../../kubectl.ts';
import { ConfirmHarm, requireName } from './confirm-harm.tsx';
import { harmOfRoles } from './harm.ts';

interface DialogProps {
  readonly overview: Overview;
  readonly onClose: () => void;
}

/**
 * Converts the form into an edit of the replica set. Settings whose fields are absent or disabled keep their values.
 */
function settingsOf(
  { text, number, has }: FormValues,
  roles: readonly string[],
): EditReplicasetInput {
  if (!has('alias')) return {};
  return {
    alias: text('alias').trim(),
    roles: [...roles],
    weight: number('weight'),
    vshard_group: text('group') || null,
  };
}

export function ConfigureDialog({
  overview,
  uri,
  onClose,
}: DialogProps & { uri: string }): ReactNode {
  const { isAdmin } = useRights();
  const [target, setTarget] = useState('');
  const [roles, setRoles] = useState<readonly string[]>([]);
  const name = overview.unconfigured.find((one) => one.uri === uri)?.alias || uri;
  const submit = (values: FormValues): Promise<unknown> => {
    const join_servers = [{ uri, zone: values.text('zone').trim() || null }];
    const set = target === '' ? settingsOf(values, roles) : { uuid: target };
    return graphql('EditTopology', { replicasets: [{ ...set, join_servers }] });
  };
  const action = target === '' ? 'Create replica set' : 'Join replica set';
  return (
    <FormDialog
      title={`Configure ${name}`}
      action={isAdmin ? action : undefined}
      done={`${name} has joined`}
      onClose={onClose}
      onSubmit={submit}
    >
      {overview.sets.length > 0 && (
        <Select
          label="Replica set"
          value={target}
          onChange={(event) => setTarget(event.target.value)}
        >
          <option value="">Create a new one</option>
          {overview.sets.map(({ uuid, alias }) => (
            <option key={uuid} value={uuid}>
              Join {alias}
            </option>
          ))}
        </Select>
      )}
      {target === '' && <Settings overview={overview} roles={roles} onRoles={setRoles} />}
      <Field
        label="Zone"
        name="zone"
        hint="Optional. Routers prefer followers in their own zone."
      />
    </FormDialog>
  );
}

export function EditSetDialog({
  overview,
  set,
  onClose,
}: DialogProps & { set: ReplicaSetFragment }): ReactNode {
  const { canWrite } = useRights();
  const [editedRoles, setRoles] = useState<readonly string[]>();
  const roles = editedRoles ?? set.roles ?? [];
  const [order, setOrder] = useState<readonly InstanceFragment[]>();
  const isManaged = overview.managed_by_operator;
  const harm = harmOfRoles(overview, set, editedRoles);
  const submit = async (values: FormValues): Promise<unknown> => {
    requireName(values, set.alias);
    const changed = (name: string): boolean | null =>
      values.isChanged(name) ? values.has(name) : null;
    const edit = {
      uuid: set.uuid,
      ...settingsOf(values, roles),
      ...(!values.isChanged('alias') && { alias: null }),
      ...(!values.isChanged('weight') && { weight: null }),
      ...(editedRoles === undefined && { roles: null }),
      failover_priority: order?.map(({ uuid }) => uuid) ?? null,
      rebalancer: changed('rebalancer'),
      ...(!isManaged && {
        locked: changed('locked'),
        all_rw: changed('all_rw'),
      }),
    };
    return graphql('EditTopology', { replicasets: [edit] });
  };
  const leadership = (
    <fieldset disabled={!canWrite}>
      {set.weight !== null && (
        <Choice
          name="rebalancer"
          label="Run the rebalancer here"
          defaultChecked={set.rebalancer ?? false}
        />
      )}
      {set.servers.length > 1 && (
        <Priority {...{ overview, set }} order={order ?? set.servers} onChange={setOrder} />
      )}
    </fieldset>
  );
  return (
    <FormDialog
      title={`Edit ${set.alias}`}
      action={canWrite ? 'Save' : undefined}
      done={`${set.alias} was saved`}
      onClose={onClose}
      onSubmit={submit}
    >
      {isManaged && (
        <>
          {leadership}
          <OwnedByOperator overview={overview} set={set} />
        </>
      )}
      <fieldset disabled={isManaged || !canWrite}>
        <Settings overview={overview} set={set} roles={roles} onRoles={setRoles} />
        <Choice
          name="all_rw"
          label="All writable"
          hint="Followers accept writes and forward them to the leader."
          defaultChecked={set.all_rw}
        />
        {set.weight !== null && (
          <Choice
            name="locked"
            label="Lock buckets"
            hint="It neither sends nor receives buckets."
            defaultChecked={set.locked}
          />
        )}
      </fieldset>
      {!isManaged && leadership}
      <ConfirmHarm harm={harm} name={set.alias} />
    </FormDialog>
  );
}

function OwnedByOperator({
  overview,
  set,
}: {
  overview: Overview;
  set: ReplicaSetFragment;
}): ReactNode {
  const operator = useOperator(overview);
  const siblings = siblingsOf(operator, set.alias).filter((name) => name !== set.alias);
  // The suggested kubectl command omits roles that are enabled only as dependencies of other roles, because a manifest
  // need not list those.
  const implied = overview.known_roles
    .filter(({ name }) => set.roles?.includes(name))
    .flatMap(({ dependencies }) => dependencies ?? []);
  const roles = set.roles?.filter((name) => !implied.includes(name));
  return (
    <Notice tone="info" title="The operator owns the greyed-out fields">
      Change them with kubectl.
      {siblings.length > 0 &&
        ` Roles, weight and “All writable” come from a template, which also applies to ${siblings.slice(0, 3).join(', ')}${siblings.length > 3 ? ' and others' : ''}.`}
      <p>
        Add a member
        {scaledWith(operator, set.alias).length > 1 && ' to each set of the template'}
        {set.weight !== null && ', as one more copy of the rows. No buckets move'}:
      </p>
      <Copyable text={scale(operator, set.alias, set.servers.length + 1)} />
      <p>Roles:</p>
      <Copyable text={patchSet(operator, set.alias, 'roles', roles)} />
      <p>Turn “All writable” {set.all_rw ? 'off' : 'on'}:</p>
      <Copyable text={patchSet(operator, set.alias, 'allRw', !set.all_rw)} />
      {set.weight !== null && (
        <>
          <p>Weight:</p>
          <Copyable text={patchSet(operator, set.alias, 'weight', set.weight)} />
          <p>{set.locked ? 'Unlock' : 'Lock'} the buckets:</p>
          <Copyable text={patchSet(operator, set.alias, 'locked', !set.locked)} />
        </>
      )}
    </Notice>
  );
}

interface SettingsProps {
  readonly overview: Overview;
  readonly set?: ReplicaSetFragment;
  readonly roles: readonly string[];
  readonly onRoles: (roles: readonly string[]) => void;
}

function Settings({ overview, set, roles, onRoles }: SettingsProps): ReactNode {
  const known = overview.known_roles;
  const implied = new Set(
    known.filter(({ name }) => roles.includes(name)).flatMap((role) => role.dependencies ?? []),
  );
  // This also finds indirect dependencies, because iterating over a Set visits the items that are added meanwhile.
  for (const name of implied)
    for (const next of known.find((role) => role.name === name)?.dependencies ?? [])
      implied.add(next);
  const isStorage = known.some((role) => role.implies_storage && roles.includes(role.name));
  const isAll = known.every(({ name }) => roles.includes(name));
  return (
    <>
      <Field label="Name" name="alias" defaultValue={set?.alias} required />
      <fieldset className="group">
        <legend>Roles</legend>
        <button
          type="button"
          className="link"
          onClick={() => onRoles(isAll ? [] : known.map(({ name }) => name))}
        >
          {isAll ? 'Select none' : 'Select all'}
        </button>
        <div className="two-columns">
          {known.map(({ name, dependencies }) => (
            <Choice
              key={name}
              label={name}
              hint={dependencies?.length ? `with ${dependencies.join(', ')}` : undefined}
              checked={roles.includes(name) || implied.has(name)}
              disabled={implied.has(name)}
              onChange={({ target }) =>
                onRoles(target.checked ? [...roles, name] : roles.filter((role) => role !== name))
              }
            />
          ))}
        </div>
      </fieldset>
      {isStorage && <StorageSettings overview={overview} set={set} />}
    </>
  );
}

function StorageSettings({
  overview,
  set,
}: {
  overview: Overview;
  set: ReplicaSetFragment | undefined;
}): ReactNode {
  const groups = overview.vshard_groups;
  return (
    <div className="two-columns">
      <NumberField
        label="Weight"
        name="weight"
        defaultValue={set?.weight ?? undefined}
        placeholder={groups.some(({ bootstrapped }) => bootstrapped) ? '0' : '1'}
        hint="Its share of the buckets. A change moves data."
      />
      {groups.length > 1 && (
        <Select label="vshard group" name="group" defaultValue={set?.vshard_group ?? 'default'}>
          {groups.map(({ name }) => (
            <option key={name}>{name}</option>
          ))}
        </Select>
      )}
    </div>
  );
}

function Priority(props: {
  overview: Overview;
  set: ReplicaSetFragment;
  order: readonly InstanceFragment[];
  onChange: (order: readonly InstanceFragment[]) => void;
}): ReactNode {
  const { overview, set, order, onChange } = props;
  const operator = useOperator(overview);
  const isOwned = operator?.prioritized?.includes(set.alias) === true;
  const ordinals = order.map(({ alias }) => ordinalOf(alias ?? ''));
  return (
    <fieldset className="group">
      <legend>Failover priority</legend>
      <ol className="priority">
        {order.map((instance, at) => (
          <li key={instance.uuid}>
            <span>{instance.alias}</span>
            {(['up', 'down'] as const).map((direction) => {
              const to = direction === 'up' ? at - 1 : at + 1;
              return (
                <button
                  key={direction}
                  type="button"
                  className="icon-button"
                  aria-label={`Move ${instance.alias ?? ''} ${direction}`}
                  disabled={isOwned || order[to] === undefined}
                  onClick={() => onChange(order.toSpliced(at, 1).toSpliced(to, 0, instance))}
                >
                  <Icon name={direction} />
                </button>
              );
            })}
          </li>
        ))}
      </ol>
      {isOwned && (
        <>
          <small>The manifest declares it, as a list of pod ordinals:</small>
          <Copyable text={patchSet(operator, set.alias, 'failoverPriority', ordinals)} />
        </>
      )}
    </fieldset>
  );
}
