/** Checks the Web UI's GraphQL operations against the admin schema, and writes them out with their types. */
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { codegen } from '@graphql-codegen/core';
import * as operations from '@graphql-codegen/typescript-operations';
import {
  Kind,
  OperationTypeNode,
  parse,
  print,
  printSchema,
  separateOperations,
  stripIgnoredCharacters,
  validate,
} from 'graphql';
import { silentLogger } from '../runtime/src/foundation/logger.ts';
import { buildAdminSchema } from '../runtime/src/server/http/graphql/admin-schema.ts';

const folder = path.resolve(import.meta.dirname, '../ui/src/api');
const target = path.join(folder, 'operations.ts');
const schema = buildAdminSchema([], silentLogger);
const document = parse(readFileSync(path.join(folder, 'operations.graphql'), 'utf8'));
const [fault] = validate(schema, document);
if (fault !== undefined) throw fault;

const types = await codegen({
  filename: target,
  schema: parse(printSchema(schema)),
  documents: [{ document }],
  config: { scalars: { Long: 'number', JSON: 'unknown' }, skipTypename: true },
  plugins: [{ operations: {} }],
  pluginMap: { operations },
});
const signatures = document.definitions
  .filter((one) => one.kind === Kind.OPERATION_DEFINITION)
  .map(({ name, operation }) => {
    const type = `${name?.value ?? ''}${operation === OperationTypeNode.QUERY ? 'Query' : 'Mutation'}`;
    return `  ${name?.value ?? ''}: { data: ${type}; variables: ${type}Variables };`;
  });
const sources = Object.entries(separateOperations(document)).map(
  ([name, one]) => `  ${name}: ${JSON.stringify(stripIgnoredCharacters(print(one)))},`,
);
const text = `// Generated from operations.graphql by \`npm run generate\`. Do not edit.
${types.trim()}

export interface Operations {
${signatures.join('\n')}
}

export const documents: Record<keyof Operations, string> = {
${sources.join('\n')}
};
`;

if (!process.argv.includes('--check')) writeFileSync(target, text);
else if (readFileSync(target, 'utf8') !== text) {
  process.stderr.write('ui/src/api/operations.ts is out of date: run "npm run generate".\n');
  process.exitCode = 1;
}
