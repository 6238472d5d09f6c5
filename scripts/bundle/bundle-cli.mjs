/**
 * Bundles the CLI with all that it uses of the operator, the runtime and their libraries, so that a command loads a few
 * files instead of hundreds. No application runs in its process, so it shares no library with one.
 *
 * A module is left out unless one of its exports is used. A command therefore loads only the part of the runtime that
 * it needs, whatever else the runtime's entry points export.
 */
import path from 'node:path';
import { rolldown } from 'rolldown';
import { minify } from './bundle-runtime.mjs';
import { licensesOf } from './licenses.mjs';
import { ownFiles } from './own-files.mjs';

const root = path.resolve(import.meta.dirname, '../..');
const sourcesOf = (name) => path.join(root, name, 'src');

const ENTRIES = [
  'bin',
  'main',
  'kubectl/bin',
  'kubectl/complete-bin',
  'embedded/index',
  'embedded/node/processes/watchdog',
];

/**
 * Each of these modules becomes one chunk with all that it imports and that no earlier one has. Most commands load them
 * all. The first is what an old Node must be able to parse.
 */
const COMMON = {
  platform: 'runtime/src/foundation/node/platform.ts',
  'compile-cache': 'cli/src/compile-cache.ts',
  program: 'cli/src/program.ts',
  client: 'cli/src/connection/admin-target.ts',
  operations: 'runtime/src/contract/operations/request.ts',
};

/** The other libraries load on first use. They must be among the CLI's dependencies, even if the operator imports them. */
const BUNDLED =
  /^(@tonearm\/\w+|@noble\/hashes|commander|croner|ignore|leven|p-limit|yaml|zod)(\/|$)/;

/** `node:module` stays an import, because a Node that is too old has to get as far as the check of its version. */
const BUILTIN_IMPORT =
  /^import (?:([\w$]+)(?:, )?)?(\{.*\})? from "(node:(?!module)[\w/]+|process|buffer)";$/gm;

/** Resolves with the content of each file, by its path under `dist`. */
export async function bundleCli() {
  const build = await rolldown({
    cwd: root,
    input: Object.fromEntries(ENTRIES.map((name) => [name, `cli/src/${name}.ts`])),
    platform: 'node',
    preserveEntrySignatures: 'allow-extension',
    tsconfig: false,
    transform: { target: 'node26' },
    resolve: { conditionNames: ['source', 'node', 'import', 'default'] },
    treeshake: {
      moduleSideEffects: (id, isExternal) =>
        isExternal ? !id.startsWith('node:') : /\/(bin|main)\.ts$/.test(id),
    },
    external: (id, importer) =>
      importer?.endsWith('.ts') === true && /^[@\w]/.test(id) && !BUNDLED.test(id),
    plugins: [
      ownFiles(sourcesOf('cli'), {
        [sourcesOf('runtime')]: '@tonearm/runtime',
        [sourcesOf('operator')]: '@tonearm/operator/internal',
      }),
      { name: 'require-builtins', renderChunk: requireBuiltins },
    ],
    onLog(level, log) {
      if (level === 'warn') throw new Error(`The CLI cannot be bundled: ${log.message}`);
    },
  });
  // Only a first result shows which modules remain, and which of them import each other.
  const common = commonChunksIn((await build.generate()).output);
  const { output } = await build.generate({
    chunkFileNames: 'chunks/[name]-[hash].js',
    codeSplitting: {
      groups: [{ name: (id) => common.get(id), debugName: 'common' }],
      includeDependenciesRecursively: false,
    },
    keepNames: true,
    minify: false,
    comments: false,
  });
  await build.close();
  const files = output.map((file) => [file.fileName, minify(file)]);
  const modules = output.flatMap((file) => file.moduleIds);
  return new Map([...files, ['third-party-licenses.txt', licensesOf(modules)]]);
}

/** Returns the name of the common chunk of each module that belongs to one. */
function commonChunksIn(chunks) {
  const names = new Map();
  for (const [name, file] of Object.entries(COMMON)) {
    const loaded = new Set([chunks.find((one) => one.moduleIds.includes(path.join(root, file)))]);
    for (const { imports, moduleIds } of loaded) {
      for (const id of moduleIds) if (!names.has(id)) names.set(id, name);
      for (const chunk of chunks) if (imports.includes(chunk.fileName)) loaded.add(chunk);
    }
  }
  return names;
}

/** An import of a built-in module evaluates all its getters, which load streams, `fetch` and much else that no command uses. */
function requireBuiltins(code) {
  return code.replace(BUILTIN_IMPORT, (_, whole, members, name) => {
    const bindings = [whole, members?.replaceAll(' as ', ': ')].filter(Boolean);
    const module = `globalThis.process.getBuiltinModule("${name}")`;
    return bindings.map((binding) => `const ${binding} = ${module};`).join(' ');
  });
}
