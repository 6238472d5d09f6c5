/** Compares `package-lock.json` with what npm has installed. Both are maps from a package's folder to its entry. */

/**
 * @typedef {{ version?: string, link?: boolean, resolved?: string, os?: string[], cpu?: string[],
 *   dependencies?: object, devDependencies?: object, optionalDependencies?: object }} Entry
 * @typedef {Record<string, Entry>} Packages
 */

/**
 * Returns the folders of the packages that `workspaces` need, with their development dependencies. Optional
 * dependencies are left out, because npm may skip them.
 *
 * @param {Packages} locked
 * @param {readonly string[]} workspaces
 * @returns {string[]}
 */
export function neededBy(locked, workspaces) {
  const found = new Set(workspaces);
  for (const folder of found) {
    const { link, resolved, dependencies, devDependencies } = locked[folder];
    if (link === true) found.add(resolved);
    for (const name of Object.keys({ ...dependencies, ...devDependencies }))
      found.add(locate(locked, folder, name));
  }
  return [...found].filter((folder) => folder.includes('node_modules/'));
}

/**
 * Returns those of `folders` that are not installed in their locked version. A package with native code also counts as
 * missing without a build for `platform`, as when `node_modules` was copied from another system.
 *
 * @param {readonly string[]} folders
 * @param {{ locked: Packages, installed: Packages, platform: { os: string, cpu: string } }} state
 * @returns {string[]}
 */
export function missingOf(folders, { locked, installed, platform }) {
  const isInstalled = (folder) =>
    folder in installed && installed[folder].version === locked[folder].version;
  const fits = (folder) =>
    locked[folder]?.os?.includes(platform.os) && locked[folder].cpu?.includes(platform.cpu);
  return folders.filter((folder) => {
    const builds = Object.keys(locked[folder].optionalDependencies ?? {})
      .map((name) => locate(locked, folder, name, true))
      .filter(fits);
    return !isInstalled(folder) || (builds.length > 0 && !builds.some(isInstalled));
  });
}

/** Finds a dependency as Node does, in the `node_modules` of `from` and of each folder above it. */
function locate(locked, from, name, isOptional = false) {
  for (const parts = from.split('/').filter(Boolean); ; parts.pop()) {
    const folder = [...parts, 'node_modules', name].join('/');
    if (folder in locked || (parts.length === 0 && isOptional)) return folder;
    if (parts.length === 0)
      throw new Error(`package-lock.json lacks ${name}. Run "npm install" to update it.`);
  }
}
