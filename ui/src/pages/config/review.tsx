/**
 * Applies the user's config edits (drafts). It validates them on every instance in a dry run, shows the diff, and then
 * commits the change.
 */
import type { ConfigFileSet, ConfigOutcome } from '@tonearm/runtime/internal/contract';
import type { ReactNode } from 'react';
import { ApiError, request } from '../../api/client.ts';
import { queries } from '../../api/queries.ts';
import { ask } from '../../components/ask.tsx';
import { Field } from '../../components/fields.tsx';
import { Notice } from '../../components/states.tsx';
import { setParams } from '../../shell/route.ts';
import { createStore } from '../../shell/store.ts';
import { Diffs } from './diff.tsx';
import { drafts } from './drafts.ts';
import { entriesOf } from './files.ts';
import { findProblems, type Problem, pathIn, problemOf } from './yaml-problems.ts';

/**
 * The error with which the cluster last rejected a config file. It is shown until the user changes that file's content.
 */
export const rejection = createStore<
  { path: string; content: string; problem: Problem } | undefined
>(undefined);

/**
 * Sends the user's config edits to the cluster, or throws if somebody else has changed one of the edited files. The
 * cluster rejects edits that are based on an outdated config version. The current config is therefore fetched first and
 * named as the base, so that other people's changes to other files cause no rejection.
 */
async function send(options: { dryRun?: boolean; message?: string }): Promise<ConfigOutcome> {
  const present = await request<ConfigFileSet>('GET', 'config/files');
  queries.setQueryData(['config/files'], present);
  const changed = entriesOf(present.files, drafts.get()).filter(
    ({ change }) => change !== undefined,
  );
  const conflict = changed.find(({ change }) => change === 'conflict');
  if (conflict !== undefined) {
    setParams({ file: conflict.path });
    throw new Error(
      `Somebody else has changed ${conflict.path}. Nothing was applied, and your text is kept.`,
    );
  }
  const base = { version: present.version, checksum: present.checksum };
  const files = changed.map(({ path, content }) => ({ path, content }));
  return request('POST', 'config/files', { ...options, base, files });
}

/** Shows the cluster's error at the line of the draft that it refers to. Returns false if it refers to no draft. */
function showAtItsLine({ field, message }: ApiError): boolean {
  // The error's field `sections.a.b` could mean the file `a.b.yml`, or the key `b` in the file `a.yml`. Longer file
  // names are tried first, so that `a.b.yml` wins.
  for (const { path, content } of drafts.get().toSorted((a, b) => b.path.length - a.path.length)) {
    const inside = pathIn(path, field);
    if (inside === undefined || content === null) continue;
    rejection.set({ path, content, problem: problemOf(content, message, inside) });
    setParams({ file: path });
    return true;
  }
  return false;
}

export function DryRun({ outcome }: { outcome: ConfigOutcome }): ReactNode {
  return (
    <>
      <Diffs changes={outcome.changes} />
      {outcome.unchecked.length > 0 && (
        <Notice tone="warn">
          These instances could not check the change: {outcome.unchecked.join(', ')}.
        </Notice>
      )}
    </>
  );
}

export async function review(): Promise<void> {
  let outcome: ConfigOutcome;
  try {
    outcome = await send({ dryRun: true });
  } catch (error) {
    if (error instanceof ApiError && showAtItsLine(error))
      throw new Error('The cluster rejected the change. Nothing was applied.');
    throw error;
  }
  const invalid = drafts
    .get()
    .filter(
      ({ path, content }) => path.endsWith('.yaml') && findProblems(content ?? '', []).length > 0,
    );
  ask({
    title: 'Apply these changes?',
    shape: 'wide',
    action: 'Apply',
    done: 'The config was applied',
    onSubmit: async ({ text }) => {
      await send({ message: text('message') });
      await queries.invalidateQueries({ queryKey: ['config/files'] });
      drafts.set([]);
    },
    children: (
      <>
        <DryRun outcome={outcome} />
        {invalid.map(({ path }) => (
          <Notice key={path} tone="warn">
            {path} is not valid YAML. The cluster accepts it, because it parses only .yml files.
          </Notice>
        ))}
        <Field
          label="Message"
          name="message"
          maxLength={1000}
          hint="Optional. It appears in the history."
        />
      </>
    ),
  });
}
