/** Shows the selected config file: its editor, its validation errors, and the buttons that act on it. */
import type { SchemaObject } from '@cfworker/json-schema';
import { type ReactNode, useMemo } from 'react';
import { type Overview, useOperator, useRights } from '../../api/queries.ts';
import { ActionMenu } from '../../components/action-menu.tsx';
import { ask, inform } from '../../components/ask.tsx';
import { Copyable } from '../../components/copyable.tsx';
import { Field } from '../../components/fields.tsx';
import { Card } from '../../components/layout.tsx';
import { Empty, Notice } from '../../components/states.tsx';
import { editOrigin } from '../../kubectl.ts';
import { setParams } from '../../shell/route.ts';
import { discardDraft, saveDraft } from './drafts.ts';
import { Editor } from './editor.tsx';
import { type Entry, storedPath } from './files.ts';
import { rejection } from './review.tsx';
import { download } from './transfer.tsx';
import { findProblems, type Problem } from './yaml-problems.ts';

export interface RoleSchema {
  readonly role: string;
  readonly section: string;
  readonly schema: SchemaObject;
}

interface Props {
  readonly entry: Entry;
  readonly entries: readonly Entry[];
  readonly roles: readonly RoleSchema[] | undefined;
  readonly overview: Overview;
}

export function createFile(given: string, content: string, entries: readonly Entry[]): void {
  const path = storedPath(given, entries);
  const existing = entries.find((entry) => entry.path === path);
  if (existing !== undefined && existing.content !== null)
    throw new Error(`${path} already exists.`);
  if (!/^[\w.-]+(\/[\w.-]+)*$/.test(path))
    throw new Error(
      'A path consists of letters, digits, "_", "-" and ".", with "/" between folders.',
    );
  saveDraft(path, content, existing?.present ?? null);
  setParams({ file: path });
}

function useProblems(
  { path, content, isMasked }: Entry,
  schemas: readonly SchemaObject[],
): readonly Problem[] {
  const rejected = rejection.use();
  return useMemo(() => {
    const isChecked = content !== null && /\.ya?ml$/.test(path) && !isMasked;
    // Schema checks are skipped if the text includes another file with `__file`, because only the cluster can resolve
    // such an include.
    const usable = content?.includes('__file') ? [] : schemas;
    const own = isChecked
      ? findProblems(content, usable, path === 'schema.yml' ? 'schema' : 'json')
      : [];
    return own.length === 0 && rejected?.path === path && rejected.content === content
      ? [rejected.problem]
      : own;
  }, [path, content, isMasked, schemas, rejected]);
}

export function OpenFile({ entry, entries, roles, overview }: Props): ReactNode {
  const { path, content, present, managedBy } = entry;
  const { canWrite } = useRights();
  const operator = useOperator(overview);
  const readers = useMemo(
    () => (roles ?? []).filter(({ section }) => `${section}.yml` === path),
    [roles, path],
  );
  const schemas = useMemo(() => readers.map(({ schema }) => schema), [readers]);
  const problems = useProblems(entry, schemas);
  const isEditable = canWrite && managedBy === null;
  const subtitle =
    isEditable &&
    readers.length > 0 &&
    `Checked against the schema of ${readers.map(({ role }) => role).join(', ')}. Ctrl-Space suggests keys.`;
  return (
    <Card
      title={path}
      subtitle={subtitle}
      actions={<FileActions entry={entry} entries={entries} isEditable={isEditable} />}
    >
      {managedBy !== null && (
        <div className="card-body">
          <Notice tone="info" title={`The operator takes this file from ${managedBy}`}>
            <Copyable text={editOrigin(operator, managedBy)} />
          </Notice>
        </div>
      )}
      {entry.change === 'conflict' && <Conflict entry={entry} />}
      {content === null ? (
        <Empty icon="page" title="This file is deleted when you apply" />
      ) : (
        <Editor
          {...{ path, schemas, problems }}
          text={content}
          isReadOnly={!isEditable}
          onChange={(text) => saveDraft(path, text, present)}
        />
      )}
      <ul className="problems" aria-label="Problems" aria-live="polite">
        {problems.slice(0, 5).map(({ line, message }) => (
          <li key={`${line} ${message}`}>
            <strong>Line {line}</strong> {message}
          </li>
        ))}
      </ul>
    </Card>
  );
}

function FileActions({
  entry,
  entries,
  isEditable,
}: Pick<Props, 'entry' | 'entries'> & { isEditable: boolean }): ReactNode {
  const { path, content, present, change } = entry;
  const remove = (): void => saveDraft(path, null, present);
  // A file that the cluster does not have is gone with its draft, so the address must stop naming it.
  const leaveIfNew = (): void => {
    if (present === null) setParams({ file: null }, true);
  };
  const rename = (): void =>
    ask({
      title: `Rename ${path}`,
      action: 'Rename',
      onSubmit: async ({ text }) => {
        createFile(text('path').trim(), content ?? '', entries);
        remove();
      },
      children: <Field label="Path" name="path" defaultValue={path} required />,
    });
  const confirm = (action: string, effect: string, run: () => void): void =>
    ask({
      title: `${action} ${path}?`,
      action,
      isDangerous: true,
      onSubmit: async () => {
        run();
        leaveIfNew();
      },
      children: <p>{effect}</p>,
    });
  const canChange = isEditable && content !== null;
  return (
    <ActionMenu
      label={`Actions for ${path}`}
      actions={[
        content !== null && {
          label: 'Download',
          run: () => download(path.replace(/.*\//, ''), content),
        },
        canChange && { label: 'Rename…', run: rename },
        change !== undefined && {
          label: 'Revert…',
          run: () => confirm('Revert', 'Your edits to it are lost.', () => discardDraft(path)),
        },
        canChange && {
          label: 'Delete…',
          isDangerous: true,
          run: () =>
            confirm('Delete', 'The cluster keeps it until you apply your changes.', remove),
        },
      ]}
    />
  );
}

function Conflict({ entry: { path, content, present } }: { entry: Entry }): ReactNode {
  const keep = (): void => {
    discardDraft(path);
    saveDraft(path, content, present);
  };
  const actions = (
    <>
      {present !== null && (
        <button
          type="button"
          className="button small"
          onClick={() =>
            inform(`${path} in the cluster`, <pre className="wraps-text">{present}</pre>)
          }
        >
          Show theirs
        </button>
      )}
      <button type="button" className="button small" onClick={keep}>
        Keep mine
      </button>
    </>
  );
  return (
    <div className="card-body">
      <Notice
        tone="bad"
        title={`Conflict: somebody else has ${present === null ? 'deleted' : 'changed'} this file`}
        actions={actions}
      >
        Your text is below. Merge their change into it and choose Keep mine, or revert the file.
      </Notice>
    </div>
  );
}
