/** Unified diffs between two configs. They never show a secret, whoever asks. */
import type { StructuredPatchHunk } from 'diff';
import { changedPaths, contentOf, type FileTree, treeOf } from '../../config/core/file-tree.ts';
import { maskSections } from '../../config/core/secret-sections.ts';
import { withoutSecrets } from '../../config/core/secrets.ts';
import type { FileDiff } from '../../contract/admin/config-files.ts';
import type { ClusterConfig } from '../../contract/cluster-config.ts';

const ALWAYS_MASKED = ['auth', 'users_acl'];
/**
 * The maximum number of changed lines for which a diff is computed. There is a limit because the computation time grows
 * with the square of the number of changed lines.
 */
const CHANGED_LINES_MAX = 1000;

export async function diffFiles(
  before: ClusterConfig | undefined,
  after: ClusterConfig,
  secret: ReadonlySet<string>,
): Promise<FileDiff[]> {
  const names = new Set([...secret, ...ALWAYS_MASKED]);
  const shown = (config: ClusterConfig | undefined): FileTree =>
    treeOf(config === undefined ? {} : maskSections(withoutSecrets(config).sections, names));
  const [from, to] = [shown(before), shown(after)];
  const paths = changedPaths(treeOf(before?.sections ?? {}), treeOf(after.sections));
  const { structuredPatch } = await import('diff');
  return paths.map((path) => {
    const [old, current] = [from.get(path), to.get(path)].map((file) => file && contentOf(file));
    const options = { context: 3, maxEditLength: CHANGED_LINES_MAX };
    const hunks = structuredPatch('', '', old ?? '', current ?? '', '', '', options)?.hunks;
    const header = [
      old === undefined ? '--- /dev/null' : `--- a/${path}`,
      current === undefined ? '+++ /dev/null' : `+++ b/${path}`,
    ];
    const body = hunks?.flatMap(renderHunk) ?? [`# More than ${CHANGED_LINES_MAX} lines differ.`];
    const note = old === current ? ['# Only masked values or the formatting differ.'] : [];
    const diff = `${[...header, ...body, ...note].join('\n')}\n`;
    return { path, change: changeOf(old, current), diff };
  });
}

function changeOf(old: string | undefined, current: string | undefined): FileDiff['change'] {
  if (old === undefined) return 'added';
  return current === undefined ? 'removed' : 'changed';
}

function renderHunk(hunk: StructuredPatchHunk): string[] {
  // The unified diff format numbers an empty range by the line before it.
  const range = (start: number, lines: number): string =>
    `${lines === 0 ? start - 1 : start},${lines}`;
  const ranges = `-${range(hunk.oldStart, hunk.oldLines)} +${range(hunk.newStart, hunk.newLines)}`;
  return [`@@ ${ranges} @@`, ...hunk.lines];
}
