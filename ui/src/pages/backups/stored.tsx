/** The recoverable times, and the stored and failed backups. Times keep their milliseconds, so that a restore accepts them. */
import type { BackupOverview, ListedBackup } from '@tonearm/runtime/internal/contract';
import type { ReactNode } from 'react';
import { type Overview, useRights } from '../../api/queries.ts';
import { inform } from '../../components/ask.tsx';
import { Badge, Card, Table } from '../../components/layout.tsx';
import { Notice } from '../../components/states.tsx';
import { bytes, count, duration } from '../../format.ts';
import { ChooseRestore } from './restore.tsx';

const TONES = {
  complete: 'good',
  running: 'info',
  incomplete: 'warn',
  failed: 'bad',
  damaged: 'bad',
  locked: 'warn',
} as const;

interface Row extends Partial<Omit<ListedBackup, 'state'>> {
  readonly id: string;
  readonly state: keyof typeof TONES;
}

export function Recoverable(props: { overview: Overview; stored: BackupOverview }): ReactNode {
  const { backups, locked = [], recoverable, gaps } = props.stored;
  const { isAdmin } = useRights();
  const nameOf = (uuid: string): string =>
    [...backups, ...locked].find((one) => one.clusterUuid === uuid && one.cluster !== '')
      ?.cluster ?? uuid.slice(0, 8);
  return (
    <>
      {gaps.map((gap) => (
        <Notice key={gap} tone="warn">
          {gap}
        </Notice>
      ))}
      <Card
        title="Recoverable range"
        subtitle={
          recoverable.length === 0
            ? 'There is none until a backup is complete.'
            : 'A new cluster can be restored to any time within a range. With WAL archiving, each upload adds the latest times.'
        }
      >
        <Table
          label="Recoverable ranges"
          columns={['From', 'To', '>Length', 'Cluster', ...(isAdmin ? ['_Actions'] : [])]}
        >
          {recoverable.toReversed().map((range) => {
            const { clusterUuid, from, to } = range;
            const choose = (): void =>
              inform('Restore to a time', <ChooseRestore {...props} range={range} />);
            return (
              <tr key={`${clusterUuid} ${from}`}>
                <td>{from}</td>
                <td>{to}</td>
                <td className="number">{from === to ? 'one moment' : between(from, to)}</td>
                <td>{nameOf(clusterUuid)}</td>
                {isAdmin && (
                  <td className="number">
                    <button type="button" className="button small" onClick={choose}>
                      Restore…
                    </button>
                  </td>
                )}
              </tr>
            );
          })}
        </Table>
      </Card>
    </>
  );
}

export function BackupList({ backups, locked = [], failed = [] }: BackupOverview): ReactNode {
  const stored = [...backups, ...locked].filter(({ id }) => !failed.some((one) => one.id === id));
  const rows: Row[] = [...stored, ...failed.map((one) => ({ ...one, state: 'failed' as const }))];
  if (rows.length === 0) return null;
  const title = failed.length === 0 ? 'Stored backups' : 'Stored and failed backups';
  return (
    <Card title={stored.length === 0 ? 'Failed backups' : title}>
      <Table label="Backups" columns={['ID', 'State', 'Finished', '>Took', '>Rows', '>Size']}>
        {rows.toSorted((a, b) => (a.id < b.id ? 1 : -1)).map(drawBackup)}
      </Table>
    </Card>
  );
}

function between(from: string, to: string): string {
  return duration((Date.parse(to) - Date.parse(from)) / 1000);
}

function drawBackup(backup: Row): ReactNode {
  const { id, state, startedAt = '', finishedAt = null } = backup;
  const note = backup.error ?? backup.warning;
  return (
    <tr key={id}>
      <th scope="row" className="mono">
        {id}
      </th>
      {finishedAt === null ? (
        <td className="wraps" colSpan={5}>
          <Badge tone={TONES[state]}>{state}</Badge> {note}
        </td>
      ) : (
        <>
          <td className={note === undefined ? undefined : 'wraps'}>
            <Badge tone={TONES[state]}>{state}</Badge> {note}
          </td>
          <td>{finishedAt}</td>
          <td className="number">{between(startedAt, finishedAt)}</td>
          <td className="number">{count(backup.rows)}</td>
          <td className="number">{bytes(backup.bytes)}</td>
        </>
      )}
    </tr>
  );
}
