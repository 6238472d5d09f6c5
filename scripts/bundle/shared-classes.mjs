/**
 * A rolldown plugin that gives all bundles in a process the same classes. `@tonearm/client` and `@tonearm/runtime` do not
 * depend on each other, so each has the code of a class. The first one to load registers it, and the other uses that.
 * After that, a class is an ordinary binding, and `instanceof` costs what it always does.
 */
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import path from 'node:path';

/** The classes whose instances reach applications, and the tables that are looked up by such an object, by their files. */
const SHARED = {
  'browser/api-error.ts': ['ApiError'],
  'contract/parsing/plain-schemas.ts': ['pure'],
  'contract/parsing/rounded-numbers.ts': ['notes'],
  'foundation/app-error.ts': ['AppError'],
  'foundation/error-frames.ts': ['framing'],
  'foundation/errors.ts': ['ClusterError'],
  'net/core/msgpack/extension.ts': ['Extension'],
  'net/core/values/datetime.ts': ['DateTime'],
  'net/core/values/decimal.ts': ['Decimal'],
  'net/core/values/encoded-value.ts': ['EncodedValue', 'MapEntries'],
  'net/core/values/remembered.ts': ['Remembering'],
  'roles/api/batch-error.ts': ['BatchError'],
};

export function sharedClasses(sources) {
  const registry = `(globalThis[Symbol.for(${JSON.stringify(registryName(sources))})] ??= {})`;
  return {
    name: 'shared-classes',
    transform: {
      filter: { id: Object.keys(SHARED).map((file) => `**/runtime/src/${file}`) },
      handler(code, id) {
        const names = SHARED[path.relative(sources, id)];
        return names.reduce((text, name) => share(text, name, `${registry}.${name}`), code);
      },
    },
  };
}

/** Only equal code is shared, so that no release runs on the classes of another. Development builds have one version. */
function registryName(sources) {
  const { version } = JSON.parse(readFileSync(path.join(sources, '../package.json'), 'utf8'));
  const hash = createHash('sha256');
  for (const file of Object.keys(SHARED))
    hash.update(readFileSync(path.join(sources, file), 'utf8').replaceAll('\r', ''));
  return `tonearm.${version}.${hash.digest('hex').slice(0, 8)}`;
}

function share(code, name, slot) {
  const declaration = new RegExp(`^(export )?(?:const ${name} =|(?=class ${name}\\b))`, 'm');
  if (!declaration.test(code)) throw new Error(`The declaration of ${name} cannot be found`);
  return code.replace(declaration, (_, exported = '') => `${exported}const ${name} = ${slot} ??= `);
}
