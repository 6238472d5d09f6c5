import type {
  BalancedGroup,
  RebalancerOverview,
  RebalancerView,
} from '@tonearm/runtime/internal/contract';
import type { ReactNode } from 'react';
import { graphql, request } from '../../api/client.ts';
import { type Overview, pollInterval, useGet, useRights } from '../../api/queries.ts';
import { ActionButton } from '../../components/action-button.tsx';
import { ask } from '../../components/ask.tsx';
import { NumberField, Select } from '../../components/fields.tsx';
import { Badge, Card, Page, Progress, Tabs, useChoice } from '../../components/layout.tsx';
import { Empty, Loaded, Notice } from '../../components/states.tsx';
import { bytes, count, duration } from '../../format.ts';
import { href } from '../../shell/route.ts';
import { judgeBalance } from './balance-state.ts';
import { OwnerMap } from './bucket-map.tsx';
import { Moves } from './moves.tsx';
import { Weights } from './weights.tsx';

type Settings = Overview['vshard_groups'][number];

export function BucketsPage({ overview }: { overview: Overview }): ReactNode {
  const query = useGet<RebalancerOverview>('rebalancer', pollInterval(overview) / 2);
  const { canWrite } = useRights();
  const [first = 'default', ...others] = overview.vshard_groups.map(({ name }) => name);
  const chosen = useChoice('group', [first, ...others]);
  const settings = overview.vshard_groups.find(({ name }) => name === chosen);
  return (
    <Page
      title="Buckets"
      actions={canWrite && settings?.bootstrapped && <Controls settings={settings} />}
    >
      {others.length > 0 && (
        <Tabs label="vshard groups" param="group" choices={[first, ...others]} />
      )}
      <Loaded query={query}>
        {({ groups }) => {
          const found = groups.find((one) => one.group === chosen);
          const group = found && {
            ...found,
            replicaSets: found.replicaSets.toSorted((a, b) =>
              a.name.localeCompare(b.name, 'en', { numeric: true }),
            ),
          };
          return group?.isBootstrapped ? (
            <>
              <Ownership group={group} />
              <Weights key={chosen} group={group} overview={overview} />
            </>
          ) : (
            <Empty icon="buckets" title="There are no buckets yet">
              Add a replica set with a storage role, then{' '}
              <a href={href('cluster')}>bootstrap vshard</a>.
            </Empty>
          );
        }}
      </Loaded>
    </Page>
  );
}

function Controls({ settings }: { settings: Settings }): ReactNode {
  const { name, rebalancer_paused: isPaused } = settings;
  const toggle = (): Promise<unknown> =>
    request('POST', `rebalancer/${isPaused ? 'resume' : 'pause'}`, { group: name });
  const edit = (): void =>
    ask({
      title: 'Rebalancer settings',
      action: 'Save',
      done: 'The rebalancer settings were saved',
      onSubmit: ({ text, number, isChanged }) =>
        graphql('EditGroup', {
          name,
          ...(isChanged('mode') && { rebalancer_mode: text('mode') }),
          ...(isChanged('threshold') && { threshold: number('threshold') }),
        }),
      children: (
        <>
          <Select label="Mode" name="mode" defaultValue={settings.rebalancer_mode}>
            <option value="auto">Auto: a storage is chosen to run it</option>
            <option value="manual">Manual: it runs where you turn it on</option>
            <option value="off">Off</option>
          </Select>
          <NumberField
            label="Imbalance threshold (%)"
            name="threshold"
            defaultValue={settings.rebalancer_disbalance_threshold}
            hint="A smaller imbalance of the bucket counts moves nothing."
            required
          />
        </>
      ),
    });
  return (
    <>
      <ActionButton run={toggle}>
        {isPaused ? 'Resume rebalancing' : 'Pause rebalancing'}
      </ActionButton>
      <button type="button" className="button" onClick={edit}>
        Settings
      </button>
    </>
  );
}

function Ownership({ group }: { group: BalancedGroup }): ReactNode {
  const { view, rebalancer } = group;
  const [tone, text] = judgeBalance(group);
  const state = (
    <span role="status">
      <Badge tone={tone}>{text}</Badge>
    </span>
  );
  return (
    <Card
      title="Bucket map"
      subtitle={
        rebalancer
          ? `The rebalancer runs on ${rebalancer.name}.`
          : 'No replica set runs the rebalancer.'
      }
      actions={state}
    >
      <div className="card-body">
        {view && <Rebalancing view={view} group={group} />}
        <OwnerMap group={group} />
      </div>
    </Card>
  );
}

function Rebalancing({ view, group }: { view: RebalancerView; group: BalancedGroup }): ReactNode {
  const { state, moved, left, secondsLeft, lastError } = view;
  return (
    <>
      {view.byCosts?.skews.map(({ uuid, measure, message }) => (
        <Notice key={`${uuid} ${measure}`} tone="warn">
          {message}
        </Notice>
      ))}
      {left > 0 && (
        <>
          <p>
            <strong>
              {count(moved)} of {count(moved + left)} buckets moved
            </strong>
            <span className="muted">
              {` · ${bytes(view.bytes)} copied`}
              {secondsLeft !== null && ` · about ${duration(Math.max(1, secondsLeft))} left`}
            </span>
          </p>
          <Progress label="Rebalancing" value={moved} max={moved + left} />
          <Moves moves={view.plan} sets={group.replicaSets} />
        </>
      )}
      {state === 'waiting' && <Notice tone="warn">{view.reason}</Notice>}
      {state !== 'balanced' && lastError !== null && (
        <Notice tone="warn" title="The last move failed">
          {lastError}
        </Notice>
      )}
    </>
  );
}
