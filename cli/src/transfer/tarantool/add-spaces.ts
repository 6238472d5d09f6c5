/** Adds spaces to the cluster's schema, and keeps the comments of its text. */
import { loadYaml } from '@tonearm/runtime/contract';
import { Document, isMap, parseDocument, visit } from 'yaml';
import { z } from 'zod';
import { CommandError } from '../../command-error.ts';
import { callAdmin } from '../../commands/admin-client.ts';
import type { AdminTarget } from '../../commands/admin-target.ts';

type Definitions = ReadonlyMap<string, object>;

const STYLE = { lineWidth: 0 };

/** Returns the schema of just the new spaces, as YAML. */
export async function addSpaces(
  target: AdminTarget,
  added: Definitions,
  isDryRun: boolean,
): Promise<string> {
  const present = await callAdmin(target, {
    method: 'GET',
    path: '/admin/schema',
    answer: z.string(),
  });
  const isEmpty = (loadYaml(present, 'schema') ?? null) === null;
  const text = withSpaces(
    isEmpty ? new Document({}) : parseDocument(present, { intAsBigInt: true }),
    added,
  );
  const answer = z.object({});
  try {
    await callAdmin(target, { method: 'POST', path: '/admin/schema/check', text, answer });
  } catch (error) {
    throw new CommandError(
      `the missing spaces cannot be created: ${(error as Error).message}\nNothing was changed. Correct this schema, add it with "tonearm schema apply", and import again:\n${withSpaces(new Document({}), added)}`,
    );
  }
  if (!isDryRun) await callAdmin(target, { method: 'PUT', path: '/admin/schema', text, answer });
  return withSpaces(new Document({}), added);
}

function withSpaces(document: Document, added: Definitions): string {
  if (!isMap(document.get('spaces'))) document.set('spaces', document.createNode({}));
  for (const [name, definition] of added) {
    if (document.hasIn(['spaces', name]))
      throw new CommandError(
        `the space ${name} of this cluster is not sharded, or not on a crud-storage of this vshard group`,
      );
    const node = document.createNode(definition);
    // One line for each field and index.
    visit(node, {
      Map: (key, map) => void (map.flow = typeof key === 'number'),
      Pair: (_key, { key, value }) => {
        if (String(key) === 'sharding_key') (value as { flow: boolean }).flow = true;
      },
    });
    document.setIn(['spaces', name], node);
  }
  return document.toString(STYLE);
}
