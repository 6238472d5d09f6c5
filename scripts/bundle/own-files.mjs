/** A rolldown plugin for modules that find files from their own location, which bundling changes. */
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { packageFolderOf } from './licenses.mjs';

/** Stands for the path from a chunk to `dist`, which is known only when the chunk is rendered. */
const DIST = '__TONEARM_DIST__';
const LOCATION = /import\.meta|__dirname|__filename/;
const COMMENT_LINE = /^\s*(?:\/\/|\*).*/gm;
const PROTO_FOLDER = /\$\{__dirname\}(?:\/\.\.)+\/proto\b/g;

const pathOf = (url) => `process.getBuiltinModule("node:url").fileURLToPath(${url})`;
const ownUrlOf = (file) => `new URL(${JSON.stringify(`${DIST}/${file}`)}, import.meta.url)`;
const urlBeside = (entry) => (file) =>
  `new URL(${JSON.stringify(file)}, import.meta.resolve(${JSON.stringify(entry)}))`;

/**
 * `sources` is the folder of the package that is bundled. `others` maps the source folders of other packages to an export
 * at the top of their `dist`. Their modules keep finding their own package's files and dependencies.
 */
export function ownFiles(sources, others = {}) {
  const copied = new Set();
  return {
    name: 'own-files',
    transform: {
      filter: { id: /^\//, code: LOCATION },
      handler(code, id) {
        if (id.startsWith(sources)) return relocate(code, path.relative(sources, id), ownUrlOf);
        for (const [folder, entry] of Object.entries(others))
          if (id.startsWith(folder))
            return relocate(code, path.relative(folder, id), urlBeside(entry));
        if (!LOCATION.test(code.replace(COMMENT_LINE, ''))) return undefined;
        const folder = packageFolderOf(id);
        const target = `proto/${path.basename(folder)}`;
        const moved = code.replace(PROTO_FOLDER, () => `\${${pathOf(ownUrlOf(target))}}`);
        if (LOCATION.test(code.replace(PROTO_FOLDER, '')))
          this.error(`${id} looks for files beside itself, so it cannot be bundled`);
        if (!copied.has(folder)) copyProtos(this, path.join(folder, 'proto'), target);
        copied.add(folder);
        return moved;
      },
    },
    renderChunk(code, { fileName }) {
      return code.replaceAll(DIST, path.relative(path.dirname(fileName), '.') || '.');
    },
  };
}

/** Gives a module the `import.meta` that it would have if it were compiled to a file of its own under `dist`. */
function relocate(code, source, urlOf) {
  const file = source.replace(/\.ts$/, '.js');
  const values = {
    url: `${urlOf(file)}.href`,
    filename: pathOf(urlOf(file)),
    dirname: pathOf(urlOf(path.dirname(file))),
  };
  return code.replace(/import\.meta(?:\.(\w+))?/g, (found, key) => {
    // Another package is found from any file of this one.
    if (key === 'resolve' && urlOf === ownUrlOf) return found;
    if (Object.hasOwn(values, key)) return `(${values[key]})`;
    throw new Error(`${source} uses ${found}, which has no equivalent in the bundle`);
  });
}

function copyProtos(context, folder, target) {
  const names = readdirSync(folder, { recursive: true }).filter((name) => name.endsWith('.proto'));
  for (const name of names) {
    const source = readFileSync(path.join(folder, name));
    context.emitFile({ type: 'asset', fileName: `${target}/${name}`, source });
  }
}
