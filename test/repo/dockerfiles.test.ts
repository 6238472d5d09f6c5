/**
 * Checks that everything the Dockerfiles refer to exists in the repository. The container tier builds them, but this
 * catches a renamed folder or a new workspace much sooner.
 */
import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { describe, it } from 'node:test';

const root = path.resolve(import.meta.dirname, '../..');

interface Manifest {
  readonly name: string;
  readonly workspaces?: readonly string[];
  readonly dependencies?: Readonly<Record<string, string>>;
}

function readManifest(folder: string): Manifest {
  return JSON.parse(readFileSync(path.join(root, folder, 'package.json'), 'utf8')) as Manifest;
}

/** Maps each package name to its folder. */
const workspaces = new Map(
  (readManifest('.').workspaces ?? []).map((folder) => [readManifest(folder).name, folder]),
);

/** Returns the workspace folders that the package needs at run time, including its own. */
function foldersOf(name: string): readonly string[] {
  const folder = workspaces.get(name);
  if (folder === undefined) return [];
  const { dependencies = {} } = readManifest(folder);
  return [...new Set([folder, ...Object.keys(dependencies).flatMap(foldersOf)])];
}

/** Returns whether `.dockerignore` excludes the file. It supports only the simple pattern forms that we use. */
function isIgnored(file: string): boolean {
  const patterns = readFileSync(path.join(root, '.dockerignore'), 'utf8').split('\n');
  return patterns.filter(Boolean).some((pattern) => {
    if (pattern.startsWith('**/')) {
      const name = pattern.slice('**/'.length);
      const wanted = name.startsWith('*') ? name.slice(1) : name;
      return file
        .split('/')
        .some((part) => (name.startsWith('*') ? part.endsWith(wanted) : part === wanted));
    }
    return file === pattern || file.startsWith(`${pattern}/`);
  });
}

/** Returns the source file from which the given output file is built. */
function sourceOf(file: string): string {
  const folder = [...workspaces.values()].find((one) => file.startsWith(`${one}/`)) ?? '';
  const tsconfig = readFileSync(path.join(root, folder, 'tsconfig.json'), 'utf8');
  const { compilerOptions } = JSON.parse(tsconfig) as {
    readonly compilerOptions: { readonly rootDir: string; readonly outDir: string };
  };
  const compiled = path.relative(path.join(folder, compilerOptions.outDir), file);
  return path.join(folder, compilerOptions.rootDir, compiled.replace(/\.js$/, '.ts'));
}

function all(text: string, pattern: RegExp): readonly string[] {
  return [...text.matchAll(pattern)].map((match) => match[1] ?? '');
}

for (const file of ['operator/Dockerfile', 'examples/employees/Dockerfile']) {
  describe(file, () => {
    const text = readFileSync(path.join(root, file), 'utf8');
    const copied = all(text, /^COPY --from=build \/app\/(\S+) /gm);
    const [name = ''] = all(text, /--workspace=(\S+)/g);

    it('copies only paths that exist, to the same location', () => {
      const targets = all(text, /^COPY --from=build \/app\/\S+ (\S+)$/gm);
      assert.deepEqual(targets, copied);
      // `node_modules` need not exist in the repository, because the image build creates it.
      const missing = copied.filter(
        (one) => one !== 'node_modules' && !existsSync(path.join(root, one)),
      );
      assert.deepEqual(missing, []);
    });

    it('copies the workspace that it installs, and all workspaces that it depends on', () => {
      assert.deepEqual(copied.toSorted(), ['node_modules', ...foldersOf(name)].toSorted());
    });

    it('compiles the workspace that it installs', () => {
      assert.deepEqual(all(text, /node scripts\/strip-types\.ts (\S+)/g), [workspaces.get(name)]);
      assert.ok(existsSync(path.join(root, workspaces.get(name) ?? '', 'tsconfig.json')));
    });

    it('starts what it compiles', () => {
      const entries = all(text, /"\/app\/([^"]+)"/g);
      const uncompiled = entries.filter((entry) => !existsSync(path.join(root, sourceOf(entry))));
      assert.deepEqual([entries.length > 0, uncompiled], [true, []]);
    });
  });
}

describe('charts/tonearm-operator', () => {
  it('has no default image that cannot be pulled or built', () => {
    const values = readFileSync(path.join(root, 'charts/tonearm-operator/values.yaml'), 'utf8');
    const own = all(values, /localhost\/tonearm\/([-\w]+)/g);
    assert.deepEqual(
      own.filter((name) => !existsSync(path.join(root, name, 'Dockerfile'))),
      [],
    );
  });
});

describe('.dockerignore', () => {
  it('includes every workspace and its build files in the context', () => {
    const needed = [
      'package.json',
      'package-lock.json',
      'tsconfig.json',
      'tsconfig.base.json',
      ...[...workspaces.values()].flatMap((folder) => [
        `${folder}/package.json`,
        `${folder}/tsconfig.json`,
      ]),
    ];
    assert.deepEqual(
      needed.filter((file) => isIgnored(file) || !existsSync(path.join(root, file))),
      [],
    );
  });

  it('excludes local build output and installed packages', () => {
    const foreign = ['node_modules/a', 'runtime/node_modules/a', 'runtime/dist/a.js', '.git/HEAD'];
    assert.deepEqual(foreign.filter(isIgnored), foreign);
  });

  it('excludes the state of local clusters, which holds their cookies', () => {
    const state = ['.tonearm/objects.json', 'examples/employees/.tonearm/objects.json'];
    assert.deepEqual(state.filter(isIgnored), state);
  });
});
