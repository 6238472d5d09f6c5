/** Copies the operator's chart and a Dockerfile into the CLI's package, for `tonearm deploy` outside a checkout. */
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
// Helm would render a template that an earlier build has left. A `.tmp` file belongs to a concurrent build.
for (const name of filesIn(path.join(shipped, chart)).map((one) => path.join(chart, one))) {
  if (!names.includes(name) && !name.endsWith('.tmp'))
    fs.rmSync(path.join(shipped, name), { force: true });
}
