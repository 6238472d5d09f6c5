import type { ConfigFileSet } from '@tonearm/runtime/internal/contract';
import { type ReactNode, useEffect } from 'react';
import { send } from '../../api/client.ts';
import { type Overview, POLL_MS, useGet, useRights } from '../../api/queries.ts';
import { ActionMenu } from '../../components/action-menu.tsx';
import { ask } from '../../components/ask.tsx';
import { Field } from '../../components/fields.tsx';
import { Card, Page, Tabs, useChoice } from '../../components/layout.tsx';
import { Empty, Loaded } from '../../components/states.tsx';
import { plural } from '../../format.ts';
import { setParams, useRoute } from '../../shell/route.ts';
import { perform } from '../../shell/toasts.tsx';
import { drafts } from './drafts.ts';
import { FileTree } from './file-tree.tsx';
import { type Entry, entriesOf } from './files.ts';
import { History } from './history.tsx';
import { createFile, OpenFile, type RoleSchema } from './open-file.tsx';
import { review } from './review.tsx';
import { askToReplaceAll, download, pickFiles, uploadFiles } from './transfer.tsx';

const TABS = ['files', 'history'] as const;

export function ConfigPage({ overview }: { overview: Overview }): ReactNode {
  const query = useGet<ConfigFileSet>('config/files', 2 * POLL_MS);
  const entries = entriesOf(query.data?.files ?? [], drafts.use());
  const tab = useChoice('tab', TABS);
  return (
    <Page
      title="Config"
      subtitle={query.data && `Version ${query.data.version}`}
      actions={query.data && <Actions entries={entries} />}
    >
      <Tabs label="Views" param="tab" choices={TABS} />
      {tab === 'history' ? (
        <History />
      ) : (
        <Loaded query={query}>{() => <Files entries={entries} overview={overview} />}</Loaded>
      )}
    </Page>
  );
}

function Actions({ entries }: { entries: readonly Entry[] }): ReactNode {
  const { canWrite } = useRights();
  const open = useRoute().params.get('file');
  const changes = entries.filter(({ change }) => change !== undefined).length;
  const discard = (): void =>
    ask({
      title: `Discard ${plural(changes, 'changed file')}?`,
      action: 'Discard',
      isDangerous: true,
      onSubmit: async () => {
        drafts.set([]);
        if (entries.some(({ path, present }) => path === open && present === null))
          setParams({ file: null }, true);
      },
      children: <p>Your edits are lost. The cluster’s config stays as it is.</p>,
    });
  return (
    <>
      {changes > 0 && (
        <button type="button" className="button" onClick={discard}>
          Discard…
        </button>
      )}
      {canWrite && (
        <button
          type="button"
          className="button primary"
          disabled={changes === 0}
          onClick={() => perform(review)}
        >
          Review and apply{changes > 0 && ` (${changes})`}
        </button>
      )}
      <ActionMenu
        label="Upload or download"
        actions={[
          canWrite && {
            label: 'Upload files…',
            run: () => pickFiles(true, (files) => perform(() => uploadFiles(files, entries))),
          },
          {
            label: 'Download all as config.yml',
            run: () => perform(async () => download('config.yml', await send('GET', 'config'))),
          },
          canWrite && {
            label: 'Replace all from config.yml…',
            isDangerous: true,
            run: () => pickFiles(false, (files) => perform(() => askToReplaceAll(files))),
          },
        ]}
      />
    </>
  );
}

function askToCreate(entries: readonly Entry[], roles: readonly RoleSchema[]): void {
  const known = [...new Set([...roles.map(({ section }) => `${section}.yml`), 'schema.yml'])];
  const missing = known.filter((path) => !entries.some((entry) => entry.path === path));
  ask({
    title: 'New file',
    action: 'Create',
    onSubmit: async ({ text }) => createFile(text('path').trim(), '', entries),
    children: (
      <>
        <Field
          label="Path"
          name="path"
          list="known-files"
          placeholder="folder/name.yml"
          hint={missing.length > 0 && `The application reads ${missing.join(', ')}.`}
          required
        />
        <datalist id="known-files">
          {missing.map((path) => (
            <option key={path} value={path} />
          ))}
        </datalist>
      </>
    ),
  });
}

function useDroppedFiles(entries: readonly Entry[], isEnabled: boolean): void {
  useEffect(() => {
    if (!isEnabled) return;
    const onDrag = (event: DragEvent): void => {
      if (!event.dataTransfer?.types.includes('Files')) return;
      event.preventDefault();
      event.stopPropagation();
      const files = [...event.dataTransfer.files];
      if (event.type === 'drop') perform(() => uploadFiles(files, entries));
    };
    const left = new AbortController();
    for (const type of ['dragover', 'drop'] as const)
      addEventListener(type, onDrag, { capture: true, signal: left.signal });
    return () => left.abort();
  }, [entries, isEnabled]);
}

function Files({
  entries,
  overview,
}: {
  entries: readonly Entry[];
  overview: Overview;
}): ReactNode {
  const { canWrite } = useRights();
  const roles = useGet<{ schemas: RoleSchema[] }>('config/schemas').data?.schemas;
  const wanted = useRoute().params.get('file');
  const entry = wanted === null ? entries[0] : entries.find(({ path }) => path === wanted);
  useDroppedFiles(entries, canWrite);
  const create = canWrite && (
    <button
      type="button"
      className="button small"
      onClick={() => askToCreate(entries, roles ?? [])}
    >
      New file
    </button>
  );
  if (entries.length === 0) {
    return (
      <Empty icon="config" title="The config has no files yet">
        <p>
          Roles read their settings from files such as limits.yml.
          {canWrite && ' Create one, or drop files here.'}
        </p>
        {create}
      </Empty>
    );
  }
  return (
    <div className="split">
      <Card title="Files" actions={create}>
        <nav className="tree" aria-label="Files">
          <FileTree entries={entries} current={entry?.path} />
        </nav>
      </Card>
      {entry === undefined ? (
        <section className="card">
          <Empty icon="page" title="The config has no such file">
            {wanted} may have been renamed or deleted. The history lists the recent changes.
          </Empty>
        </section>
      ) : (
        <OpenFile {...{ entry, entries, roles, overview }} />
      )}
    </div>
  );
}
