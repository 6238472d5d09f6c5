/**
 * Compiles the npm workspaces for a test image. The runtime is bundled as it is shipped, and the other workspaces are
 * compiled file by file without type checking. That takes seconds where `tsc -b` takes a minute, and `isolatedModules`
 * guarantees the same output. The real Dockerfiles, which run `tsc`, are tested in `test/containers`.
 */
import { execFileSync } from 'node:child_process';
import {
  copyFileSync,
  existsSync,
  globSync,
  mkdirSync,
  readFileSync,
  renameSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import path from 'node:path';
import ts from 'typescript';
import { type LayerSource, sha256 } from './image-store.ts';

const compilerOptions: ts.CompilerOptions = {
  target: ts.ScriptTarget.ES2023,
  module: ts.ModuleKind.ESNext,
  verbatimModuleSyntax: true,
  rewriteRelativeImportExtensions: true,
};

interface Source {
  readonly file: string;
  /** The output path, relative to the repository. */
  readonly output: string;
  readonly hash: string;
}

/** Builds a layer with the compiled workspaces of `tree` under `/app`. `cache` stores compiled files by content. */
export function codeLayer(tree: string, workspaces: readonly string[], cache: string): LayerSource {
  const bundle = bundleOf(tree);
  const sources = workspaces
    .filter((workspace) => workspace !== 'runtime' || bundle.length === 0)
    .flatMap((workspace) => sourcesOf(tree, workspace));
  const manifestOf = (workspace: string): string => path.join(tree, workspace, 'package.json');
  const contents = [
    ...workspaces.map((workspace) => readFileSync(manifestOf(workspace), 'utf8')),
    ...sources.map(({ output, hash }) => `${output} ${hash}`),
    ...bundle.map(([name, content]) => `${name} ${sha256(content)}`),
  ];
  return {
    key: `code ${contents.join(' ')}`,
    prepare: (scratch) => {
      const folder = path.join(scratch, 'root');
      const files: string[] = [];
      const place = (file: string): string => {
        files.push(file);
        mkdirSync(path.dirname(path.join(folder, file)), { recursive: true });
        return path.join(folder, file);
      };
      for (const source of sources) copyFileSync(compile(source, cache), place(source.output));
      for (const [name, content] of bundle)
        writeFileSync(place(path.join('runtime/dist', name)), content, 'base64');
      for (const workspace of workspaces) {
        copyFileSync(manifestOf(workspace), place(path.join(workspace, 'package.json')));
        const { name } = readJson(manifestOf(workspace)) as { readonly name: string };
        const link = path.join('node_modules', name);
        symlinkSync(path.relative(path.dirname(link), workspace), place(link));
      }
      return { folder, files, prefix: 'app' };
    },
  };
}

/** Pairs of a path under `runtime/dist` and its content in base64. */
type Bundle = readonly (readonly [string, string])[];

const bundles = new Map<string, Bundle>();

/** Returns the bundled runtime of a source tree. It is empty for releases before 0.3.0, which had no bundle. */
function bundleOf(tree: string): Bundle {
  const script = path.join(tree, 'scripts/bundle.mjs');
  if (!bundles.has(tree) && existsSync(script)) {
    // The script builds nothing if the bundle that the other tests run is current.
    execFileSync(process.execPath, [script]);
    const dist = path.join(tree, 'runtime/dist');
    const { files } = readJson(path.join(dist, '.bundle.json')) as { files: readonly string[] };
    const read = (name: string): string => readFileSync(path.join(dist, name), 'base64');
    bundles.set(
      tree,
      files.toSorted().map((name) => [name, read(name)]),
    );
  }
  return bundles.get(tree) ?? [];
}

function sourcesOf(tree: string, workspace: string): readonly Source[] {
  const { rootDir, outDir } = (
    readJson(path.join(tree, workspace, 'tsconfig.json')) as {
      readonly compilerOptions: { readonly rootDir: string; readonly outDir: string };
    }
  ).compilerOptions;
  const cwd = path.join(tree, workspace, rootDir);
  return globSync('**/*.ts', { cwd, exclude: ['**/node_modules', outDir] })
    .filter((file) => !/\.(test|d)\.ts$/.test(file))
    .sort()
    .map((file) => ({
      file: path.join(cwd, file),
      output: path.join(workspace, outDir, file.replace(/\.ts$/, '.js')),
      hash: sha256(`${ts.version} ${readFileSync(path.join(cwd, file), 'utf8')}`),
    }));
}

function compile({ file, hash }: Source, cache: string): string {
  const compiled = path.join(cache, `${hash}.js`);
  if (existsSync(compiled)) return compiled;
  mkdirSync(cache, { recursive: true });
  const text = readFileSync(file, 'utf8');
  const { outputText } = ts.transpileModule(text, { compilerOptions, fileName: file });
  writeFileSync(`${compiled}.${process.pid}`, outputText);
  renameSync(`${compiled}.${process.pid}`, compiled);
  return compiled;
}

function readJson(file: string): unknown {
  return JSON.parse(readFileSync(file, 'utf8'));
}
