/** Uploads and downloads of config files. */
import type { ConfigOutcome } from '@tonearm/runtime/internal/contract';
import { decodeText } from '../../../../runtime/src/contract/parsing/text.ts';
import { hasCode, request } from '../../api/client.ts';
import { ask } from '../../components/ask.tsx';
import { setParams } from '../../shell/route.ts';
import { saveDraft } from './drafts.ts';
import { type Entry, storedPath } from './files.ts';
import { DryRun } from './review.tsx';

const BYTES_MAX = 4 * 1024 * 1024;

export function download(name: string, text: string): void {
  const href = URL.createObjectURL(new Blob([text]));
  Object.assign(document.createElement('a'), { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}

export function pickFiles(multiple: boolean, use: (files: readonly File[]) => void): void {
  const input = Object.assign(document.createElement('input'), { type: 'file', multiple });
  input.addEventListener('change', () => use([...(input.files ?? [])]));
  input.click();
}

async function read(file: File): Promise<string> {
  if (file.size > BYTES_MAX) throw new Error(`${file.name} is too large for the cluster config.`);
  return decodeText(new Uint8Array(await file.arrayBuffer()), file.name);
}

/** Turns uploaded files into drafts, so that their diff is reviewed like that of any other edit. */
export async function uploadFiles(
  files: readonly File[],
  entries: readonly Entry[],
): Promise<void> {
  const all = await Promise.all(
    files.map(async (file) => ({
      path: storedPath(file.name, entries),
      text: await read(file),
    })),
  );
  for (const { path, text } of all) {
    saveDraft(path, text, entries.find((entry) => entry.path === path)?.present ?? null);
    setParams({ file: path }, true);
  }
}

export async function askToReplaceAll([file]: readonly File[]): Promise<void> {
  if (file === undefined) return;
  const change = { files: [], document: await read(file), message: `replaced with ${file.name}` };
  const outcome = await request<ConfigOutcome>('POST', 'config/files', { ...change, dryRun: true });
  const base = { version: outcome.version, checksum: outcome.checksum };
  const replace = (): Promise<unknown> =>
    request('POST', 'config/files', { ...change, base }).catch((error: unknown) => {
      if (!hasCode(error, 'CONFIG_STALE_BASE')) throw error;
      throw new Error(
        'The config has changed since this diff was made. Nothing was replaced. Choose the file again to see a new diff.',
      );
    });
  ask({
    title: 'Replace the whole config?',
    shape: 'wide',
    action: outcome.changes.length === 0 ? undefined : 'Replace',
    isDangerous: true,
    done: `The config was replaced with ${file.name}`,
    onSubmit: replace,
    children: (
      <>
        <p>
          Each top-level key of {file.name} becomes a section. Sections that it leaves out are
          removed, including the schema. You can roll back from the history.
        </p>
        <DryRun outcome={outcome} />
      </>
    ),
  });
}
