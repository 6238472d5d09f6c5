/** The table of replica sets and their instances. */
import type { OperatorStatus } from '@tonearm/runtime/internal/contract';
import { memo, type ReactNode, useDeferredValue, useState } from 'react';
import type { InstanceFragment } from '../../api/operations.ts';
import { type Overview, useOperator, useRights } from '../../api/queries.ts';
import { ActionMenu } from '../../components/action-menu.tsx';
import { Icon } from '../../components/icon.tsx';
import { Badge, Card, Progress, Status } from '../../components/layout.tsx';
import { Empty } from '../../components/states.tsx';
import { bytes, count, duration, NONE, plural } from '../../format.ts';
import { href, setParams, useRoute } from '../../shell/route.ts';
import { filterSets, type Match } from './filter.ts';
import { judgeInstance, judgeSet } from './health.ts';
import { imageOf, shortImage } from './images.ts';
import { instanceActions } from './instance-actions.tsx';

const SETS_PER_PAGE = 25;
const FILTER_HELP =
  'Words, or status: role: zone: alias: uri: uuid: label: version: is:leader is:follower. Put ! before a word to exclude it. * stands for any characters.';

export function ReplicaSets({ overview }: { overview: Overview }): ReactNode {
  const filter = useRoute().params.get('filter') ?? '';
  const [page, setPage] = useState(0);
  const { canWrite } = useRights();
  const images = useOperator(overview)?.images;
  const found = filterSets(overview.sets, useDeferredValue(filter));
  // If there are several pages, unhealthy replica sets are sorted first, so that they appear on the first page.
  const rank = ({ set }: Match): number => ['bad', 'warn', 'good'].indexOf(judgeSet(set).tone);
  const ordered =
    found.length > SETS_PER_PAGE ? found.toSorted((a, b) => rank(a) - rank(b)) : found;
  const last = Math.max(0, Math.ceil(ordered.length / SETS_PER_PAGE) - 1);
  const at = Math.min(page, last);
  const search = (
    <div className="search">
      <Icon name="search" />
      <input
        type="search"
        aria-label="Filter instances"
        placeholder="Filter: name, is:leader, status:unhealthy"
        title={FILTER_HELP}
        value={filter}
        onChange={({ target }) => {
          setPage(0);
          setParams({ filter: target.value }, true);
        }}
      />
    </div>
  );
  return (
    <Card title="Replica sets" actions={search}>
      {found.length === 0 ? (
        <Empty icon="search" title="No instance matches">
          {FILTER_HELP}
        </Empty>
      ) : (
        <table className="topology">
          <thead>
            <tr>
              <th scope="col">Instance</th>
              <th scope="col">Status</th>
              <th scope="col" className="wide-only">
                Replication
              </th>
              <th scope="col" className="wide-only">
                Memory
              </th>
              <th scope="col" className="widest-only">
                Zone
              </th>
              <th scope="col" className="widest-only">
                Version
              </th>
              <th scope="col" className="menu-column">
                <span className="visually-hidden">Actions</span>
              </th>
            </tr>
          </thead>
          {ordered.slice(at * SETS_PER_PAGE, (at + 1) * SETS_PER_PAGE).map((match) => (
            <SetRows
              key={match.set.uuid}
              {...match}
              canWrite={canWrite}
              images={images}
              ownUuid={overview.self?.uuid}
            />
          ))}
        </table>
      )}
      {last > 0 && (
        <div className="pager">
          <span className="muted">
            Page {at + 1} of {last + 1} · {plural(found.length, 'replica set')}, unhealthy first
          </span>
          <button
            type="button"
            className="button small"
            disabled={at === 0}
            onClick={() => setPage(at - 1)}
          >
            Previous
          </button>
          <button
            type="button"
            className="button small"
            disabled={at === last}
            onClick={() => setPage(at + 1)}
          >
            Next
          </button>
        </div>
      )}
    </Card>
  );
}

interface RowsProps extends Match {
  readonly canWrite: boolean;
  readonly ownUuid: string | null | undefined;
  readonly images: OperatorStatus['images'];
}

/**
 * The table rows of one replica set. When a refresh finds a replica set unchanged, the query cache keeps its old
 * object. The props are then the same, so `memo` skips rendering these rows again.
 */
const SetRows = memo(function SetRows(props: RowsProps): ReactNode {
  const { set, instances, canWrite, ownUuid, images } = props;
  const { tone, text } = judgeSet(set);
  return (
    <tbody aria-label={`Replica set ${set.alias}`}>
      <tr className="set-row">
        <th scope="rowgroup" colSpan={7}>
          <div>
            <strong>{set.alias}</strong>
            <Badge tone={tone}>{text}</Badge>
            {set.all_rw && <Badge>all writable</Badge>}
            {set.locked && <Badge>buckets locked</Badge>}
            <span className="roles">{set.roles?.toReversed().join(', ')}</span>
            {set.weight !== null && (
              <span className="set-facts">
                {count(set.bucket_count)} buckets · weight {set.weight}
                {set.vshard_group !== 'default' && ` · ${set.vshard_group ?? ''}`}
              </span>
            )}
            {canWrite && (
              <button
                type="button"
                className="button small"
                aria-label={`Edit ${set.alias}`}
                onClick={() => setParams({ edit: set.uuid })}
              >
                Edit
              </button>
            )}
          </div>
        </th>
      </tr>
      {instances.map((instance) => (
        <InstanceRow
          key={instance.uuid}
          {...{ instance, set }}
          isHere={instance.uuid === ownUuid}
          image={imageOf(images, instance.alias)}
        />
      ))}
    </tbody>
  );
});

function InstanceRow(props: {
  instance: InstanceFragment;
  set: Match['set'];
  isHere: boolean;
  image: string | undefined;
}): ReactNode {
  const { instance, set, isHere, image } = props;
  const actions = instanceActions(instance, set);
  const { uuid, uri, alias, zone, boxinfo } = instance;
  const isLeader = set.active_master.uuid === uuid;
  const { tone, text } = judgeInstance(instance);
  return (
    <tr>
      <th scope="row">
        <div className="instance-name">
          <a
            href={href('cluster', { instance: uuid })}
            onClick={(event) => {
              if (event.ctrlKey || event.metaKey) return;
              event.preventDefault();
              setParams({ instance: uuid });
            }}
          >
            {alias}
          </a>
          {isLeader && (
            <Badge tone={judgeSet(set).tone === 'bad' ? 'bad' : 'info'}>
              <Icon name="leader" />
              Leader
            </Badge>
          )}
          {instance.electable === false && <Badge>not electable</Badge>}
        </div>
        <div className="address" title={uri}>
          {uri}
          {isHere && ' · you are here'}
        </div>
      </th>
      <td title={instance.message}>
        <Status tone={tone}>{text}</Status>
      </td>
      <td className="wide-only">
        <Replication instance={instance} isLeader={isLeader} />
      </td>
      <td className="wide-only">
        <Memory instance={instance} />
      </td>
      <td className="widest-only">{zone ?? NONE}</td>
      <td className="widest-only" title={image}>
        <Version runtime={boxinfo?.general.version} image={image} />
      </td>
      <td>
        {actions.length > 0 && (
          <ActionMenu label={`Actions for ${alias ?? uri}`} actions={actions} />
        )}
      </td>
    </tr>
  );
}

function Version(props: { runtime: string | undefined; image: string | undefined }): ReactNode {
  const { runtime, image } = props;
  if (image === undefined) return runtime ?? NONE;
  return (
    <>
      {shortImage(image)}
      {runtime !== undefined && <div className="address">Tonearm {runtime}</div>}
    </>
  );
}

function Replication({
  instance,
  isLeader,
}: {
  instance: InstanceFragment;
  isLeader: boolean;
}): ReactNode {
  if (instance.boxinfo === null) return NONE;
  if (isLeader)
    return instance.boxinfo.general.ro ? <Badge tone="warn">Read-only</Badge> : 'Accepts writes';
  return (
    <>
      {instance.in_sync ? 'In sync' : <Badge tone="warn">Out of sync</Badge>}
      {instance.lag !== null && <span className="muted"> · lag {duration(instance.lag)}</span>}
    </>
  );
}

function Memory({ instance: { statistics } }: { instance: InstanceFragment }): ReactNode {
  if (statistics === null) return NONE;
  const { quota_used: used, quota_size: limit } = statistics;
  return (
    <div className="memory">
      <span>
        {bytes(used)} <span className="muted">of {bytes(limit)}</span>
      </span>
      <Progress
        label="Memory in use"
        value={used}
        max={limit}
        tone={used > 0.85 * limit ? 'bad' : 'info'}
      />
    </div>
  );
}
