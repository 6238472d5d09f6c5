import { useQuery } from '@tanstack/react-query';
import { type ReactNode, useState } from 'react';
import { graphql } from '../../api/client.ts';
import type { EditFailoverMutationVariables, FailoverQuery } from '../../api/operations.ts';
import { type Overview, useOperator, useRights } from '../../api/queries.ts';
import { Copyable } from '../../components/copyable.tsx';
import { FormDialog } from '../../components/dialog.tsx';
import { Choice, Field, type FormValues, NumberField, Select } from '../../components/fields.tsx';
import { Status } from '../../components/layout.tsx';
import { Loaded, Notice } from '../../components/states.tsx';
import { patchCluster } from '../../kubectl.ts';
import { perform } from '../../shell/toasts.tsx';
import { isCoordinatorRole } from './harm.ts';

type Failover = NonNullable<FailoverQuery['cluster']>;

const MODES = [
  ['Disabled', 'The first instance in the priority leads.'],
  ['Eventual', 'Each instance picks the leader by gossip.'],
  ['Stateful', 'A coordinator appoints leaders, with etcd or the stateboard.'],
  ['Raft', 'Each replica set elects its leader. Needs three instances.'],
] as const;

function changesOf(values: FormValues): EditFailoverMutationVariables {
  const { text, has, isChanged } = values;
  const number = (name: string): number | null => (isChanged(name) ? values.number(name) : null);
  const flag = (name: string): boolean | null => (isChanged(name) ? has(name) : null);
  const setsProvider = [
    'mode',
    'provider',
    'uri',
    'endpoints',
    'prefix',
    'username',
    'password',
  ].some(isChanged);
  return {
    mode: isChanged('mode') ? text('mode') : null,
    failover_timeout: number('failover_timeout'),
    fencing_timeout: number('fencing_timeout'),
    fencing_pause: number('fencing_pause'),
    fencing_ttl: number('fencing_ttl'),
    autoreturn_delay: number('autoreturn_delay'),
    fencing_enabled: flag('fencing_enabled'),
    leader_autoreturn: flag('leader_autoreturn'),
    state_provider: (setsProvider && text('provider')) || null,
    tarantool_params:
      setsProvider && has('uri') ? { uri: text('uri').trim(), password: text('password') } : null,
    etcd2_params:
      setsProvider && has('endpoints')
        ? {
            endpoints: text('endpoints').match(/[^,\s]+/g) ?? [],
            prefix: text('prefix') || null,
            username: text('username'),
            password: text('password'),
          }
        : null,
  };
}

export function FailoverDialog({
  overview,
  onClose,
}: {
  overview: Overview;
  onClose: () => void;
}): ReactNode {
  const { canWrite, isEditor } = useRights();
  const query = useQuery({
    queryKey: ['failover'],
    queryFn: async () => (await graphql('Failover', {})).cluster,
    gcTime: 0,
  });
  const isEditable = canWrite && !overview.managed_by_operator;
  return (
    <FormDialog
      title="Failover settings"
      action={isEditable && query.data ? 'Save' : undefined}
      done="The failover settings were saved"
      onClose={onClose}
      onSubmit={(values) => graphql('EditFailover', changesOf(values))}
    >
      <Loaded query={query}>
        {(failover) =>
          failover && (
            <>
              {overview.managed_by_operator && (
                <OwnedByOperator overview={overview} failover={failover} />
              )}
              <fieldset disabled={!isEditable}>
                <Parameters overview={overview} failover={failover} />
              </fieldset>
            </>
          )
        }
      </Loaded>
      {isEditor && overview.failover_params.mode !== 'disabled' && (
        <Pause isPaused={overview.failover_paused} />
      )}
    </FormDialog>
  );
}

function OwnedByOperator({
  overview,
  failover,
}: {
  overview: Overview;
  failover: Failover;
}): ReactNode {
  const { mode, failover_timeout: failoverTimeoutSeconds } = failover.failover_params;
  return (
    <Notice tone="info" title="The operator owns these settings">
      Change them in spec.failover of the Cluster:
      <Copyable
        text={patchCluster(useOperator(overview), { failover: { mode, failoverTimeoutSeconds } })}
      />
    </Notice>
  );
}

function Pause({ isPaused }: { isPaused: boolean }): ReactNode {
  const toggle = (): void =>
    perform(() => graphql(isPaused ? 'ResumeFailover' : 'PauseFailover', {}));
  return (
    <div className="setting">
      <span>
        <strong>{isPaused ? 'Failover is paused' : 'Pause for maintenance'}</strong>
        <small>While it is paused, a failed leader is not replaced.</small>
      </span>
      <button type="button" className="button small" onClick={toggle}>
        {isPaused ? 'Resume failover' : 'Pause failover'}
      </button>
    </div>
  );
}

function Parameters({ overview, failover }: { overview: Overview; failover: Failover }): ReactNode {
  const params = failover.failover_params;
  const [mode, setMode] = useState(params.mode);
  const hasCoordinator = overview.sets.some(({ roles }) => roles?.some(isCoordinatorRole));
  return (
    <>
      <fieldset className="group">
        <legend>Mode</legend>
        <div className="two-columns boxed">
          {MODES.map(([label, hint]) => (
            <Choice
              key={label}
              type="radio"
              name="mode"
              {...{ label, hint }}
              value={label.toLowerCase()}
              checked={mode === label.toLowerCase()}
              onChange={({ target }) => setMode(target.value)}
            />
          ))}
        </div>
      </fieldset>
      {mode === 'stateful' && !hasCoordinator && (
        <Notice tone="warn">
          No replica set has the role failover-coordinator, which this mode needs.
        </Notice>
      )}
      {mode === 'stateful' && <Provider failover={failover} />}
      <div className="two-columns">
        <NumberField
          label="Failover timeout (s)"
          name="failover_timeout"
          defaultValue={params.failover_timeout}
          hint="After this long, a silent instance counts as dead."
          required
        />
        {mode === 'stateful' && (
          <>
            <NumberField
              label="Lease (s)"
              name="fencing_ttl"
              defaultValue={params.fencing_ttl}
              hint="A leader stops writing when its lease expires."
              required
            />
            <Choice
              label="Leader autoreturn"
              name="leader_autoreturn"
              defaultChecked={params.leader_autoreturn}
              hint="Leadership returns to the first in the priority."
            />
            <NumberField
              label="Autoreturn delay (s)"
              name="autoreturn_delay"
              defaultValue={params.autoreturn_delay}
              required
            />
          </>
        )}
        {mode === 'eventual' && (
          <>
            <Choice
              label="Fencing"
              name="fencing_enabled"
              defaultChecked={params.fencing_enabled}
              hint="A leader that sees no majority stops writing."
            />
            <NumberField
              label="Fencing timeout (s)"
              name="fencing_timeout"
              defaultValue={params.fencing_timeout}
              required
            />
            <NumberField
              label="Fencing pause (s)"
              name="fencing_pause"
              defaultValue={params.fencing_pause}
              required
            />
          </>
        )}
      </div>
    </>
  );
}

function Provider({ failover }: { failover: Failover }): ReactNode {
  const {
    state_provider: present,
    tarantool_params: board,
    etcd2_params: etcd,
  } = failover.failover_params;
  const [kind, setKind] = useState(present ?? 'tarantool');
  const statuses = failover.failover_state_provider_status.map(
    (one) =>
      one && (
        <Status key={one.uri} tone={one.status ? 'good' : 'bad'}>
          {one.uri} {one.status ? 'responds' : 'does not respond'}
        </Status>
      ),
  );
  return (
    <>
      <Select
        label="State provider"
        name="provider"
        value={kind}
        onChange={({ target }) => setKind(target.value)}
        hint={statuses.length > 0 && <span className="actions">{statuses}</span>}
      >
        <option value="tarantool">Stateboard</option>
        <option value="etcd2">etcd</option>
      </Select>
      {kind === 'tarantool' ? (
        <div className="two-columns" key={kind}>
          <Field
            label="Address"
            name="uri"
            defaultValue={board?.uri}
            placeholder="localhost:4401"
            required
          />
          <Field
            label="Password"
            name="password"
            type="password"
            autoComplete="new-password"
            defaultValue={board?.password}
          />
        </div>
      ) : (
        <div className="two-columns" key={kind}>
          <Field
            label="Endpoints"
            name="endpoints"
            defaultValue={etcd?.endpoints.join(', ')}
            placeholder="http://localhost:2379"
            required
          />
          <Field label="Key prefix" name="prefix" defaultValue={etcd?.prefix} />
          <Field label="Username" name="username" defaultValue={etcd?.username} />
          <Field
            label="Password"
            name="password"
            type="password"
            autoComplete="new-password"
            defaultValue={etcd?.password}
          />
        </div>
      )}
    </>
  );
}
