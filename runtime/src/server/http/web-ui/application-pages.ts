/** Pages that an application adds to the Web UI. */
import { fileURLToPath } from 'node:url';
import { builtInPages } from '../../../contract/admin/web-ui.ts';
import type { MountedFiles } from '../../../foundation/mounted-files.ts';

export interface WebUiPage {
  /** The page's address is `/admin#/<name>`. Lowercase letters, digits and `-`. */
  readonly name: string;
  /** The page's label in the menu. */
  readonly title: string;
  /**
   * The location of the page's JavaScript module, such as `new URL('./page.js', import.meta.url)`. The module runs in
   * the browser, and must export `mount(element, api)`.
   */
  readonly module: URL | string;
}

export function checkPages(pages: readonly WebUiPage[], files: MountedFiles): void {
  // Applications could name a page `jobs` or `functions` before the built-in one existed. Such a page replaces the built-in one.
  const fixed = builtInPages.filter((name) => name !== 'jobs' && name !== 'functions');
  const taken = new Set<string>([...fixed, 'login']);
  for (const { name, module } of pages) {
    const fault = (why: string): TypeError => new TypeError(`webUiPages: page "${name}" ${why}`);
    if (!/^[a-z][a-z0-9-]*$/.test(name))
      throw fault('must be named with lowercase letters, digits and "-"');
    if (taken.has(name)) throw fault('has the name of another page');
    if (!exists(files, module)) throw fault(`has no module at ${String(module)}`);
    taken.add(name);
  }
}

export function pathOfModule(module: WebUiPage['module']): string {
  return typeof module === 'string' ? module : fileURLToPath(module);
}

function exists(files: MountedFiles, module: WebUiPage['module']): boolean {
  try {
    return files.kindOf(pathOfModule(module)) !== undefined;
  } catch {
    // The module is not a file URL, or its folder cannot be read.
    return false;
  }
}
