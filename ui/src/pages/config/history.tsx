/** Lists past versions of the cluster config, shows what each one changed, and lets the user roll back to one. */
import type { ConfigDiff, ConfigOutcome, ConfigRevision } from '@tonearm/runtime/internal/contract';
import type { ReactNode } from 'react';
import { request } from '../../api/client.ts';
import { POLL_MS, useGet, useRights } from '../../api/queries.ts';
import { ask } from '../../components/ask.tsx';
import { FormDialog } from '../../components/dialog.tsx';
import { Badge, Card, Table } from '../../components/layout.tsx';
import { Loaded } from '../../components/states.tsx';
import { dateTime, NONE } from '../../format.ts';
import { setParams, useRoute, withParams } from '../../shell/route.ts';
import { perform } from '../../shell/toasts.tsx';
import { Diffs } from './diff.tsx';

async function askToRollBack(version: number): Promise<void> {
  const dryRun = await request<ConfigOutcome>('POST', 'config/rollback', { version, dryRun: true });
  const base = { version: dryRun.version, checksum: dryRun.checksum };
  ask({
    title: `Roll back to version ${version}?`,
    shape: 'wide',
    action: dryRun.changes.length === 0 ? undefined : 'Roll back',
    isDangerous: true,
    done: `The files of version ${version} were restored`,
    onSubmit: () => request('POST', 'config/rollback', { version, base }),
    children: (
      <>
        <p>
          Its files are committed as a new version. The topology, users and the operator’s files
          stay as they are.
        </p>
        <Diffs changes={dryRun.changes} />
      </>
    ),
  });
}

export function History(): ReactNode {
  const query = useGet<{ versions: ConfigRevision[] }>('config/history?extended=true', 2 * POLL_MS);
  const shown = useRoute().params.get('version');
  return (
    <Card title="Versions" subtitle="The last 20 are kept.">
      <Loaded query={query}>
        {({ versions }) => (
          <Table
            label="Versions"
            columns={['Version', 'Time', 'Author', 'Message', 'Files', '_Actions']}
          >
            {versions.map((revision, at) => (
              <Version key={revision.version} revision={revision} isActive={at === 0} />
            ))}
          </Table>
        )}
      </Loaded>
      {shown !== null && <Changes version={shown} />}
    </Card>
  );
}

function Version({
  revision,
  isActive,
}: {
  revision: ConfigRevision;
  isActive: boolean;
}): ReactNode {
  const { version, time, author, message, files, canRollBack = !isActive } = revision;
  const { canWrite } = useRights();
  return (
    <tr>
      <th scope="row">
        {version} {isActive && <Badge tone="good">active</Badge>}
      </th>
      <td>{dateTime(time)}</td>
      <td>{author}</td>
      <td className="wraps">{message || NONE}</td>
      <td className="wraps">
        {files?.length ? (
          <a href={withParams({ version: String(version) })}>{files.join(', ')}</a>
        ) : (
          NONE
        )}
      </td>
      <td className="number">
        {canWrite && canRollBack && (
          <button
            type="button"
            className="button small"
            aria-label={`Roll back to version ${version}`}
            onClick={() => perform(() => askToRollBack(version))}
          >
            Roll back…
          </button>
        )}
      </td>
    </tr>
  );
}

function Changes({ version }: { version: string }): ReactNode {
  const query = useGet<ConfigDiff>(`config/diff?to=${encodeURIComponent(version)}`);
  return (
    <FormDialog
      title={`Changes in version ${version}`}
      shape="wide"
      action={undefined}
      onClose={() => setParams({ version: null })}
      onSubmit={() => Promise.resolve()}
    >
      <Loaded query={query}>{({ changes }) => <Diffs changes={changes} />}</Loaded>
    </FormDialog>
  );
}
