/**
 * Builds the Web UI into `runtime/dist/web`, unless the build there is current. With `--optional`, a failure is only
 * a warning. It is JavaScript because npm runs it with the user's Node during an installation from a git URL.
 */
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { gzipSync } from 'node:zlib';

const root = path.dirname(fileURLToPath(import.meta.url));
const target = path.resolve(root, '../runtime/dist/web');

function sourceHash() {
  const sources = fs
    .readdirSync(path.join(root, 'src'), { recursive: true })
    .map((file) => path.join('src', file))
    .sort();
  const others = [
    'build.mjs',
    'index.html',
    'package.json',
    '../runtime/src/contract/parsing/yaml.ts',
  ];
  const hash = createHash('sha256');
  for (const name of [...sources, ...others]) {
    const file = path.join(root, name);
    if (fs.statSync(file).isFile()) hash.update(name).update(fs.readFileSync(file));
  }
  return hash.digest('hex');
}

/** Running instances serve the target, so each file appears whole, and the page after the files that it names. */
function publish(files) {
  fs.mkdirSync(path.join(target, 'ui'), { recursive: true });
  for (const [name, content] of files) {
    const temporary = path.join(target, `.${process.pid}.tmp`);
    fs.writeFileSync(temporary, content);
    fs.renameSync(temporary, path.join(target, name));
  }
  for (const name of fs.readdirSync(path.join(target, 'ui'))) {
    if (!files.has(`ui/${name}`)) fs.rmSync(path.join(target, 'ui', name), { force: true });
  }
}

async function buildIfStale() {
  const hash = sourceHash();
  const stamp = path.join(target, 'source-hash');
  if (fs.existsSync(stamp) && fs.readFileSync(stamp, 'utf8') === hash) return;
  process.stderr.write('Building the Web UI …\n');
  process.env.NODE_ENV = 'production';
  const { build } = await import('vite');
  const { output } = await build({
    root,
    base: './',
    configFile: false,
    logLevel: 'error',
    build: {
      write: false,
      assetsDir: 'ui',
      assetsInlineLimit: 0,
      cssCodeSplit: false,
      reportCompressedSize: false,
      license: { fileName: 'third-party-licenses.txt' },
    },
  });
  const files = new Map();
  const isPage = ({ fileName }) => Number(fileName === 'index.html');
  for (const { fileName, code, source } of output.toSorted((a, b) => isPage(a) - isPage(b))) {
    files.set(fileName, code ?? source);
    if (fileName.startsWith('ui/'))
      files.set(`${fileName}.gz`, gzipSync(code ?? source, { level: 9 }));
  }
  publish(files.set('source-hash', hash));
}

try {
  await buildIfStale();
} catch (error) {
  if (!process.argv.includes('--optional')) throw error;
  process.stderr.write(`The Web UI could not be built: ${error.message}\n`);
}
