/** Shows the cluster's issues, and the repairs that the admin API suggests for them. */
import { Fragment, type ReactNode, useState } from 'react';
import { graphql } from '../../api/client.ts';
import type { InstanceFragment } from '../../api/operations.ts';
import { type Overview, useOperator, useRights } from '../../api/queries.ts';
import { ask } from '../../components/ask.tsx';
import { Copyable } from '../../components/copyable.tsx';
import { Badge, Card } from '../../components/layout.tsx';
import { Notice } from '../../components/states.tsx';
import { describePods } from '../../kubectl.ts';
import { withParams } from '../../shell/route.ts';
import { isDown } from './health.ts';
import { enableAction } from './instance-actions.tsx';
import { groupIssues } from './messages.ts';
import { nameOf } from './remove-instance.tsx';

interface Repair {
  readonly action: string;
  readonly uuids: readonly string[];
  readonly why: string;
  readonly run: (uuids: string[]) => Promise<unknown>;
}

const SHOWN = 5;

/**
 * Returns the repairs to offer. `updating` lists the replica sets that the operator is restarting, whose instances are
 * expected to be down.
 */
function repairsOf(
  { suggestions, sets }: Overview,
  updating: readonly (string | undefined)[],
): readonly Repair[] {
  if (suggestions === null) return [];
  const uuidsOf = (list: readonly { uuid: string }[] | null): string[] =>
    (list ?? []).map(({ uuid }) => uuid);
  const moved = suggestions.refine_uri ?? [];
  const restarting = sets
    .filter(({ alias }) => updating.some((name) => name === alias))
    .flatMap(({ servers }) => uuidsOf(servers));
  const unexpected: typeof uuidsOf = (list) =>
    uuidsOf(list).filter((uuid) => !restarting.includes(uuid));
  const all: Repair[] = [
    {
      action: 'Disable',
      uuids: uuidsOf(suggestions.disable_servers),
      why: 'An instance that is down blocks a change of the failover mode or the state provider. Disabling it lets the cluster continue without it, until you enable it again.',
      run: (uuids) =>
        graphql('EditTopology', { servers: uuids.map((uuid) => ({ uuid, disabled: true })) }),
    },
    {
      action: 'Reapply config',
      uuids: unexpected(suggestions.force_apply),
      why: 'The config is outdated or locked there, or a role failed to apply it.',
      run: (uuids) => graphql('Reapply', { uuids }),
    },
    {
      action: 'Restart replication',
      uuids: unexpected(suggestions.restart_replication),
      why: 'The follower is running, but has stopped fetching rows from its leader.',
      run: (uuids) => graphql('RestartReplication', { uuids }),
    },
    {
      action: 'Update address',
      uuids: uuidsOf(moved),
      why: `The address has changed: ${moved.map((one) => `${one.uri_old} is now ${one.uri_new}`).join(', ')}.`,
      run: () =>
        graphql('EditTopology', {
          servers: moved.map(({ uuid, uri_new: uri }) => ({ uuid, uri })),
        }),
    },
  ];
  return all.filter(({ uuids }) => uuids.length > 0);
}

export function Issues({ overview }: { overview: Overview }): ReactNode {
  const [isExpanded, setExpanded] = useState(false);
  const rollout = useOperator(overview)?.rollout;
  const repairs = repairsOf(overview, rollout?.replicaSets ?? [rollout?.replicaSet]);
  const names = new Map(
    overview.sets.flatMap((set) => set.servers.map((one) => [one.uuid, one.alias ?? one.uri])),
  );
  const issues = groupIssues(overview.issues ?? [], names);
  const advice = [
    ...instanceAdvice(overview),
    ...repairs.map((repair) => (
      <Suggestion
        key={repair.action}
        repair={repair}
        names={repair.uuids.map((uuid) => names.get(uuid) ?? uuid)}
      />
    )),
  ];
  if (issues.length + advice.length === 0) return null;
  const toggle = issues.length > SHOWN && (
    <button type="button" className="button small" onClick={() => setExpanded(!isExpanded)}>
      {isExpanded ? 'Show fewer' : `Show all ${issues.length}`}
    </button>
  );
  return (
    <Card title="Issues" actions={toggle}>
      <ul className="issues">
        {issues
          .slice(0, isExpanded ? undefined : SHOWN)
          .map(({ level, topic, message, uuids }, at) => (
            <li key={at}>
              <Badge tone={level === 'critical' ? 'bad' : 'warn'}>{level}</Badge>
              <span>{message}</span>
              <span className="muted small">
                {topic}
                {uuids.slice(0, SHOWN).map((uuid) => (
                  <Fragment key={uuid}>
                    {' · '}
                    <a href={withParams({ instance: uuid })}>{names.get(uuid) ?? uuid}</a>
                  </Fragment>
                ))}
                {uuids.length > SHOWN && ` and ${uuids.length - SHOWN} more`}
              </span>
            </li>
          ))}
      </ul>
      {advice.length > 0 && <div className="card-body">{advice}</div>}
    </Card>
  );
}

function instanceAdvice(overview: Overview): readonly ReactNode[] {
  const instances = overview.sets.flatMap(({ servers }) => servers);
  const pods = overview.managed_by_operator ? instances.filter(isDown).map(nameOf) : [];
  return [
    ...(pods.length > 0 ? [<Restarting key="restarting" overview={overview} pods={pods} />] : []),
    ...instances
      .filter((one) => one.disabled && one.status === 'healthy')
      .slice(0, SHOWN)
      .map((instance) => <Disabled key={instance.uuid} instance={instance} />),
  ];
}

function Restarting({
  overview,
  pods,
}: {
  overview: Overview;
  pods: readonly string[];
}): ReactNode {
  const who = pods.length > 3 ? `${pods.length} instances` : pods.join(', ');
  return (
    <Notice tone="info" title={`Wait for ${who} to restart`}>
      <p>
        An instance that is down is restarted automatically, and rejoins by itself. If it stays
        down, find out why:
      </p>
      <Copyable text={describePods(useOperator(overview), pods.slice(0, SHOWN))} />
    </Notice>
  );
}

function Disabled({ instance }: { instance: InstanceFragment }): ReactNode {
  const name = nameOf(instance);
  const { label, run } = enableAction(instance);
  const button = useRights().canWrite && (
    <button type="button" className="button small" aria-label={`${label} ${name}`} onClick={run}>
      {label}
    </button>
  );
  return (
    <Notice tone="warn" title={`${name} is running, but disabled`} actions={button}>
      Its replica set cannot fail over to it until it is enabled and has caught up.
    </Notice>
  );
}

function Suggestion({ repair, names }: { repair: Repair; names: readonly string[] }): ReactNode {
  const { canWrite } = useRights();
  const { action, why, uuids, run } = repair;
  const who = names.length > 3 ? `${names.length} instances` : names.join(', ');
  const confirm = (): void =>
    ask({
      title: `${action}: ${who}?`,
      action,
      done: `${action}: done`,
      onSubmit: () => run([...uuids]),
      children: (
        <>
          <p>{why}</p>
          <p className="muted">{names.join(', ')}</p>
        </>
      ),
    });
  const button = canWrite && (
    <button type="button" className="button small" onClick={confirm}>
      {action}…
    </button>
  );
  return (
    <Notice tone="info" title={`Suggested repair for ${who}`} actions={button}>
      {why}
    </Notice>
  );
}
