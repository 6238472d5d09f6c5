/** The side panel that shows the details of one instance. */
import { useQuery } from '@tanstack/react-query';
import type { ReactNode } from 'react';
import { graphql } from '../../api/client.ts';
import type {
  InstanceDetailsQuery,
  InstanceFragment,
  ReplicaSetFragment,
} from '../../api/operations.ts';
import { type Overview, pollInterval, useOperator, useRights } from '../../api/queries.ts';
import { Modal } from '../../components/dialog.tsx';
import { Badge, Facts, Table } from '../../components/layout.tsx';
import { Empty, Loaded, Notice } from '../../components/states.tsx';
import { bytes, count, duration, NONE } from '../../format.ts';
import { href } from '../../shell/route.ts';
import { judgeInstance } from './health.ts';
import { imageOf } from './images.ts';
import { instanceActions } from './instance-actions.tsx';

type Server = NonNullable<NonNullable<InstanceDetailsQuery['servers']>[number]>;
type Info = NonNullable<Server['boxinfo']>;

interface Found {
  readonly instance: InstanceFragment;
  readonly set: ReplicaSetFragment;
}

export function InstanceDrawer(props: {
  overview: Overview;
  uuid: string;
  onClose: () => void;
}): ReactNode {
  const { overview, uuid, onClose } = props;
  const found = overview.sets
    .flatMap((set) => set.servers.map((instance) => ({ set, instance })))
    .find(({ instance }) => instance.uuid === uuid);
  return (
    <Modal title={found?.instance.alias ?? 'Instance'} shape="drawer" onClose={onClose}>
      <div className="dialog-body" tabIndex={0} role="group" aria-label="Details">
        {found ? (
          <Details {...found} overview={overview} onClose={onClose} />
        ) : (
          <Empty icon="cluster" title="This instance is not in the cluster" />
        )}
      </div>
    </Modal>
  );
}

function Details(props: Found & { overview: Overview; onClose: () => void }): ReactNode {
  const { instance, set, overview, onClose } = props;
  const { uuid, statistics } = instance;
  const { isEditor, canWrite } = useRights();
  const details = useQuery({
    queryKey: ['instance', uuid],
    queryFn: async () => (await graphql('InstanceDetails', { uuid })).servers?.[0] ?? null,
    refetchInterval: pollInterval(overview),
  });
  const { tone, text } = judgeInstance(instance);
  const issues = (overview.issues ?? []).filter((issue) => issue.instance_uuid === uuid);
  const image = imageOf(useOperator(overview)?.images, instance.alias);
  return (
    <>
      <div className="actions">
        <Badge tone={tone}>{text}</Badge>
        <span className="muted">
          {set.active_master.uuid === uuid ? 'Leader' : 'Follower'} of {set.alias}
        </span>
        <a href={href('activity', { instance: uuid })}>Show activity</a>
      </div>
      {issues.map(({ level, message }) => (
        <Notice key={message} tone={level === 'critical' ? 'bad' : 'warn'}>
          {message}
        </Notice>
      ))}
      {isEditor && (
        <div className="actions">
          {instanceActions(instance, set).map(({ label, isDangerous, run }) => (
            <button
              key={label}
              type="button"
              className={`button small ${isDangerous ? 'dangerous' : ''}`}
              onClick={() => {
                onClose();
                run();
              }}
            >
              {label}
            </button>
          ))}
        </div>
      )}
      {canWrite && uuid === overview.self?.uuid && (
        <small>
          This instance serves the page. To take it out of service, open the Web UI of another one.
        </small>
      )}
      <h3>General</h3>
      <Facts
        of={{
          UUID: <code>{uuid}</code>,
          Address: <code>{instance.uri}</code>,
          Roles: set.roles?.join(', '),
          Zone: instance.zone,
          Labels: instance.labels
            ?.map((label) => label && `${label.name}=${label.value}`)
            .join(', '),
          Image: image,
          'Config version': instance.config_version,
          Memory:
            statistics && `${bytes(statistics.quota_used)} of ${bytes(statistics.quota_size)}`,
        }}
      />
      <Loaded query={details}>
        {(server) =>
          server?.boxinfo ? (
            <Reported server={server} info={server.boxinfo} set={set} />
          ) : (
            <Empty icon="warn" title="The instance does not respond">
              {issues.length === 0 && instance.message}
            </Empty>
          )
        }
      </Loaded>
    </>
  );
}

function Reported({
  server,
  info,
  set,
}: {
  server: Server;
  info: Info;
  set: ReplicaSetFragment;
}): ReactNode {
  const { general, cartridge, membership, replication } = info;
  return (
    <>
      <h3>Process</h3>
      <Facts
        of={{
          State: cartridge.state,
          Writes: general.ro ? `Rejected (${general.ro_reason ?? 'read-only'})` : 'Accepted',
          Version: [general.version, ...(cartridge.rocks ?? [])].join(', '),
          Uptime: `${duration(general.uptime)} (PID ${general.pid}, start ${count(membership.incarnation)})`,
          'HTTP address': <code>{server.http_uri}</code>,
          'Data directory': <code>{general.work_dir}</code>,
          'WAL mode': info.storage.wal_mode,
          Gossip: membership.status,
          'Clock offset': duration(server.clock_delta),
        }}
      />
      <h3>Replication</h3>
      <Table label="Replication" columns={['Member', 'Stream', '>Last row', '>Lag']}>
        {replication.replication_info?.map(
          (member) => member && <Member key={member.uuid} member={member} set={set} />,
        )}
      </Table>
      <Sharding info={info} />
    </>
  );
}

function Member({
  member,
  set,
}: {
  member: NonNullable<NonNullable<Info['replication']['replication_info']>[number]>;
  set: ReplicaSetFragment;
}): ReactNode {
  return (
    <tr>
      <th scope="row">{set.servers.find(({ uuid }) => uuid === member.uuid)?.alias}</th>
      <td className="wraps">
        {member.upstream_status ?? member.downstream_status ?? NONE}{' '}
        <span className="muted">{member.upstream_message ?? member.downstream_message}</span>
      </td>
      <td className="number">{count(member.lsn)}</td>
      <td className="number">{duration(member.upstream_lag ?? member.downstream_lag)}</td>
    </tr>
  );
}

function Sharding({
  info: { vshard_storage: storage, vshard_router: routers },
}: {
  info: Info;
}): ReactNode {
  return (
    <>
      {storage && (
        <>
          <h3>Stored buckets</h3>
          <Facts
            of={{
              Group: storage.vshard_group,
              Active: count(storage.buckets_active),
              Pinned: count(storage.buckets_pinned),
              Moving: `${count(storage.buckets_sending)} out, ${count(storage.buckets_receiving)} in`,
              Garbage: count(storage.buckets_garbage),
              Rebalancer: storage.rebalancer_enabled ? 'Runs here' : null,
            }}
          />
        </>
      )}
      {routers && (
        <>
          <h3>Routed buckets</h3>
          <Table
            label="Routed buckets"
            columns={['Group', '>Writable', '>Read-only', '>Unreachable', '>Unknown']}
          >
            {routers.map(
              (one) =>
                one && (
                  <tr key={one.vshard_group}>
                    <th scope="row">{one.vshard_group}</th>
                    {[
                      one.buckets_available_rw,
                      one.buckets_available_ro,
                      one.buckets_unreachable,
                      one.buckets_unknown,
                    ].map((value, at) => (
                      <td key={at} className="number">
                        {count(value)}
                      </td>
                    ))}
                  </tr>
                ),
            )}
          </Table>
        </>
      )}
    </>
  );
}
