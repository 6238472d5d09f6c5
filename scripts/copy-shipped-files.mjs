/**
 * Copies into the CLI's package what it needs outside a checkout: the operator's chart and a Dockerfile for
 * `tonearm deploy`, and the lock file for `tonearm create`.
 */
import fs from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { write } from './bundle/write-bundle.mjs';

const root = path.resolve(fileURLToPath(import.meta.url), '../..');
const shipped = path.join(root, 'cli/dist/shipped');
const chart = 'charts/tonearm-operator';

function filesIn(folder) {
  const names = fs.readdirSync(folder, { recursive: true });
  return names.filter((name) =>
    fs.lstatSync(path.join(folder, name), { throwIfNoEntry: false })?.isFile(),
  );
}

const names = filesIn(path.join(root, chart)).map((name) => path.join(chart, name));
for (const name of names) write(path.join(shipped, name), fs.readFileSync(path.join(root, name)));
write(
  path.join(shipped, 'packages.Dockerfile'),
  fs.readFileSync(path.join(root, 'operator/packages.Dockerfile')),
);
// The npm that builds the package may have added the addresses of its own registry.
const lock = JSON.parse(fs.readFileSync(path.join(root, 'package-lock.json'), 'utf8'));
for (const entry of Object.values(lock.packages)) if (entry.link !== true) delete entry.resolved;
write(path.join(shipped, 'tested-lock.json'), Buffer.from(JSON.stringify(lock)));
// Helm would render a template that an earlier build has left. A `.tmp` file belongs to a concurrent build.
for (const name of filesIn(path.join(shipped, chart)).map((one) => path.join(chart, one))) {
  if (!names.includes(name) && !name.endsWith('.tmp'))
    fs.rmSync(path.join(shipped, name), { force: true });
}
