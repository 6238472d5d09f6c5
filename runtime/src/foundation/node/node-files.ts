import { readdirSync, readFileSync, statSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import type { MountedFiles } from '../mounted-files.ts';
import { expandHome } from './expand-home.ts';

export const nodeFiles: MountedFiles = {
  read: (file) => readFileSync(file),
  load: (file) => readFile(file),
  kindOf(path) {
    const found = statSync(path, { throwIfNoEntry: false });
    return found && (found.isDirectory() ? 'folder' : 'file');
  },
  list: (folder) => readdirSync(folder),
  expandHome,
};
