/**
 * Users can edit the sections of the cluster config as files. This module computes the sections that result from such
 * edits, or from rolling the files back to an earlier config version.
 */

import { type Sections, sectionNameSchema } from '../../contract/cluster-config.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { parseYamlSection, plainName } from './apply-patch.ts';
import { sameJson } from './canonical-json.ts';
import { requireChangeLimits } from './change-limits.ts';
import { renderYaml } from './config-files.ts';
import { includesOf } from './file-includes.ts';
import {
  changedPaths,
  contentOf,
  type FileTree,
  isSystemFile,
  pathOf,
  SCHEMA_PATH,
  sectionsOf,
  type TreeFile,
  treeOf,
} from './file-tree.ts';
import { keptWhenOmitted, maskSections, originsOf } from './secret-sections.ts';

export interface FileEdit {
  readonly path: string;
  /** The file's new content, or null to remove the file. */
  readonly content: string | null;
}

const FILES_MAX = 1000;
/**
 * The limit on the total length of the files in one config change. It is checked before the files are parsed, because
 * parsing blocks the event loop.
 */
const CONTENT_LENGTH_MAX = 1024 * 1024;

export function editFiles(sections: Sections, given: readonly FileEdit[], prune = false): Sections {
  const before = treeOf(sections);
  const edits = effectiveEdits(sections, given.map(normalized));
  requireChangeLimits(
    edits.map(({ path, content }) => [path, content]),
    sections,
  );
  const isFixed = fixedIn(sections);
  const listed = new Set(given.map((edit) => normalized(edit).path));
  const after = new Map(
    [...before].filter(([path, file]) => !prune || listed.has(path) || isFixed(file)),
  );
  const origins = originsOf(sections);
  for (const edit of edits) {
    const file = readFile(edit);
    // An edit to a section that the operator manages is ignored if it leaves the parsed value unchanged. Such an edit
    // could only change comments or formatting, and those are not stored for the operator's sections.
    const isSame = sameJson(before.get(edit.path)?.value, file?.value);
    if (isSame && origins.has(plainName(edit.path))) continue;
    if (file === undefined) after.delete(edit.path);
    else after.set(edit.path, file);
  }
  checkTree(before, after);
  return sectionsOf([...after.values()]);
}

/**
 * Returns the sections for a rollback: the application's files from `old`, with the current system and operator
 * sections.
 *
 * The sections in `secret`, which come or once came from a Kubernetes Secret, are not rolled back. A section is masked
 * only while the config lists a Secret as its origin, and that list is not rolled back. A restored secret value could
 * therefore be shown unmasked.
 */
export function restoreFiles(
  sections: Sections,
  old: Sections,
  secret: ReadonlySet<string>,
): Sections {
  const stays = staysInRollback(sections, secret);
  const kept = [...treeOf(sections).values()].filter(stays);
  return sectionsOf([...kept, ...[...treeOf(old).values()].filter((file) => !stays(file))]);
}

/** Whether `restoreFiles` would change a file. `present` is the tree of `sections`. */
export function restoresAnything(
  sections: Sections,
  [present, old]: readonly [FileTree, FileTree],
  secret: ReadonlySet<string>,
): boolean {
  const stays = staysInRollback(sections, secret);
  const restorable = (tree: FileTree): FileTree =>
    new Map([...tree].filter(([, file]) => !stays(file)));
  return changedPaths(restorable(present), restorable(old)).length > 0;
}

function staysInRollback(
  sections: Sections,
  secret: ReadonlySet<string>,
): (file: TreeFile) => boolean {
  const isFixed = fixedIn(sections);
  return (file) => isFixed(file) || secret.has(file.section);
}

function fixedIn(sections: Sections): (file: TreeFile) => boolean {
  const kept = keptWhenOmitted(sections);
  return (file) => isSystemFile(file) || kept.has(file.section);
}

function normalized(edit: FileEdit): FileEdit {
  return `${edit.path}.yml` === SCHEMA_PATH ? { ...edit, path: SCHEMA_PATH } : edit;
}

/**
 * Drops the edits that change nothing. That includes a file that is sent back exactly as it was shown to the user, with
 * its secrets masked.
 */
function effectiveEdits(sections: Sections, edits: readonly FileEdit[]): readonly FileEdit[] {
  if (edits.length > FILES_MAX) throw tooLarge(`One change may list ${FILES_MAX} files at most.`);
  const seen = new Set<string>();
  for (const { path } of edits) {
    checkPath(path);
    if (seen.has(path)) throw invalid(path, 'is listed twice');
    seen.add(path);
  }
  const views = [treeOf(sections), treeOf(maskSections(sections))];
  const isAsRead = ({ path, content }: FileEdit): boolean =>
    views.some((tree) => {
      const file = tree.get(path);
      return content === (file === undefined ? null : contentOf(file));
    });
  const changed = edits.filter((edit) => !isAsRead(edit));
  const length = changed.reduce((sum, { content }) => sum + (content?.length ?? 0), 0);
  if (length <= CONTENT_LENGTH_MAX) return changed;
  throw tooLarge(
    `The changed files have ${length} characters; the limit is ${CONTENT_LENGTH_MAX}. Change fewer files at once, or keep large data in a space.`,
  );
}

function checkPath(path: string): void {
  const section = plainName(path);
  const rule = sectionNameSchema.safeParse(path).error?.issues[0]?.message;
  if (rule !== undefined) throw invalid(path.slice(0, 200), `has an invalid path: ${rule}`);
  if (section.endsWith('.yml')) throw invalid(path, 'has the extension .yml twice');
  if (isSystemFile({ section }) || section === 'meta') {
    throw invalid(path, 'belongs to the system and cannot be edited as a file');
  }
}

function readFile({ path, content }: FileEdit): TreeFile | undefined {
  if (content === null) return undefined;
  const section = plainName(path);
  if (section === path || path === SCHEMA_PATH) return { section, value: content };
  const parsed = parseYamlSection(content);
  if (parsed.kind === 'invalid') throw invalid(path, parsed.reason);
  const { value } = parsed;
  if (value === null || typeof value === 'string') {
    throw invalid(
      path,
      'must hold a map, a list, a number or a boolean; write {} for an empty one',
    );
  }
  const source = content.replace(/^\uFEFF/, '');
  return { section, value, source: source === renderYaml(value) ? undefined : source };
}

/**
 * Throws if the edited files (`after`) have a fault that the files in `before` did not have. A fault that the config
 * already had does not block other edits.
 */
function checkTree(before: FileTree, after: FileTree): void {
  const known = new Set(faultsOf(before).map((fault) => fault.join()));
  const fault = faultsOf(after).find((one) => !known.has(one.join()));
  if (fault !== undefined) throw invalid(...fault);
}

function faultsOf(tree: FileTree): (readonly [path: string, reason: string])[] {
  const exists = (path: string): boolean => {
    const file = tree.get(path);
    return file !== undefined && !isSystemFile(file);
  };
  const files = [...tree.values()].filter((file) => !isSystemFile(file));
  return files.flatMap((file) => {
    const path = pathOf(file);
    const folders = [...path.matchAll(/\//g)].map(({ index }) => path.slice(0, index));
    const twins = [file.section].filter((twin) => twin !== path && tree.has(twin));
    const missing = includesOf(file.value).filter((target) => !exists(target));
    return [
      ...twins.map((twin) => `and "${twin}" would be the same section: remove one of them`),
      ...folders.filter(exists).map((folder) => `is in "${folder}", which is a file`),
      ...missing.map((target) => `includes "${target}", which does not exist`),
    ].map((reason) => [path, reason] as const);
  });
}

function invalid(path: string, reason: string): ClusterError {
  const message = `File "${path}" ${reason}.`;
  return new ClusterError('CONFIG_INVALID', { field: `sections.${path}`, message });
}

function tooLarge(message: string): ClusterError {
  return new ClusterError('CONFIG_INVALID', { field: 'files', message });
}
