import { useQuery } from '@tanstack/react-query';
import type { BackupJob, BackupOverview } from '@tonearm/runtime/internal/contract';
import { type ReactNode, useEffect, useState } from 'react';
import { hasCode, request } from '../../api/client.ts';
import { type Overview, POLL_MS, useGet, useOperator, useRights } from '../../api/queries.ts';
import { ask } from '../../components/ask.tsx';
import { Copyable } from '../../components/copyable.tsx';
import { Page, Progress } from '../../components/layout.tsx';
import { Empty, Loaded, Notice } from '../../components/states.tsx';
import { bytes, messageOf } from '../../format.ts';
import { editCluster } from '../../kubectl.ts';
import { BackupList, Recoverable } from './stored.tsx';

/** How often the list of backups is refreshed. It is infrequent because an object store may charge for each listing. */
const LIST_MS = 15_000;

export function BackupsPage({ overview }: { overview: Overview }): ReactNode {
  const [started, setStarted] = useState('');
  const job = useJob(started);
  const everyMs = job?.state === 'running' ? POLL_MS : LIST_MS;
  const query = useGet<BackupOverview>('backups?allowPartial=true', everyMs);
  const { refetch } = query;
  const hasEnded = job !== undefined && job.state !== 'running';
  useEffect(() => {
    if (hasEnded) void refetch();
  }, [hasEnded, started, refetch]);
  const { isAdmin } = useRights();
  const destination = query.data?.destination;
  const start = (): void =>
    ask({
      title: 'Back up now?',
      action: 'Start backup',
      onSubmit: async () => setStarted((await request<BackupJob>('POST', 'backups', {})).id),
      children: (
        <p>
          The cluster keeps serving while its data is copied to {destination ?? 'the destination'}.
          The retention policy may then remove old backups.
        </p>
      ),
    });
  const button = isAdmin && query.data?.source?.isConfigured === true && (
    <button
      type="button"
      className="button primary"
      disabled={job?.state === 'running'}
      onClick={start}
    >
      Back up now…
    </button>
  );
  return (
    <Page title="Backups" subtitle={destination} actions={button}>
      {job && <Job job={job} />}
      <Loaded query={query}>
        {(stored) => (
          <>
            <Destination overview={overview} stored={stored} />
            <BackupList {...stored} />
          </>
        )}
      </Loaded>
    </Page>
  );
}

/** Follows the backup that this page has started. */
function useJob(id: string): BackupJob | undefined {
  const { data, error } = useQuery({
    queryKey: ['backup', id],
    queryFn: () => request<BackupJob>('GET', `backups/${id}`),
    enabled: id !== '',
    refetchInterval: ({ state }) => (state.data?.state ?? 'running') === 'running' && POLL_MS,
  });
  // The other instances know nothing of a backup whose own instance has stopped.
  const isLost = data?.state === 'running' && hasCode(error, 'NOT_FOUND');
  return isLost ? { ...data, state: 'failed', error: messageOf(error) } : data;
}

function Destination(props: { overview: Overview; stored: BackupOverview }): ReactNode {
  const { destination, unreadable, backups, locked = [] } = props.stored;
  if (unreadable !== undefined)
    return (
      <Notice tone="bad" title="The stored backups cannot be listed">
        {unreadable}
      </Notice>
    );
  if (destination === null) return <NoDestination overview={props.overview} />;
  if (backups.length + locked.length === 0)
    return <Empty icon="backups" title="There are no backups yet" />;
  return <Recoverable {...props} />;
}

function NoDestination({ overview }: { overview: Overview }): ReactNode {
  const operator = useOperator(overview);
  const isManaged = overview.managed_by_operator;
  return (
    <Empty icon="backups" title="No backup destination is configured">
      {isManaged ? 'Set spec.backup of the Cluster:' : 'You can still back up to a folder:'}
      <Copyable
        text={isManaged ? editCluster(operator) : 'tonearm backup create --to /var/backups/tonearm'}
      />
    </Empty>
  );
}

function Job({
  job: { id, state, copiedBytes, totalBytes, error, warning, retentionError },
}: {
  job: BackupJob;
}): ReactNode {
  if (warning !== undefined) return <Notice tone="warn">{warning}</Notice>;
  if (retentionError !== undefined)
    return (
      <Notice tone="warn" title={`Backup ${id} is complete, but old backups were not deleted`}>
        {retentionError}
      </Notice>
    );
  if (state === 'complete') return <Notice tone="good">Backup {id} is complete.</Notice>;
  if (state === 'failed')
    return (
      <Notice tone="bad" title={`Backup ${id} failed`}>
        {error}
      </Notice>
    );
  return (
    <Notice tone="info" title={`Backing up: ${bytes(copiedBytes)} of ${bytes(totalBytes)}`}>
      <Progress label="Backup" value={copiedBytes} max={totalBytes} />
    </Notice>
  );
}
