import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { z } from 'zod';
import { decimal } from '../../net/core/values/decimal.ts';
import { query } from '../../roles/api/define-function.ts';
import { defineSpace } from '../../roles/api/spaces/define-space.ts';
import { decimalSchema } from '../../roles/api/spaces/value-schemas.ts';
import { functionOpenApi } from './function-openapi.ts';

type Schemas = Readonly<Record<string, z.core.JSONSchema.BaseSchema>>;

/** Returns the components of functions whose input and output have the same schema. */
function componentsOf(inputs: Readonly<Record<string, z.ZodType>>): Schemas {
  const served = Object.entries(inputs).map(([name, input]) => {
    const definition = query({ input, output: input, by: () => 1, run: () => null });
    return { role: 'app', name, url: `/functions/app/${name}`, definition };
  });
  const text = JSON.stringify(functionOpenApi(served));
  const { schemas } = (JSON.parse(text) as { components: { schemas: Schemas } }).components;
  assert.doesNotMatch(text, /\$defs/);
  for (const name of Object.keys(schemas)) assert.match(name, /^[\w.-]+$/);
  for (const [, ref = ''] of text.matchAll(/"\$ref":"(.*?)"/g))
    assert.ok(Object.hasOwn(schemas, ref.replace('#/components/schemas/', '')), ref);
  return schemas;
}

describe('the OpenAPI document of functions', () => {
  const { validator } = defineSpace({
    name: 'order',
    fields: {
      id: { type: 'uuid', default: () => crypto.randomUUID() },
      time: { type: 'unsigned', default: () => Date.now() },
      price: 'decimal',
      fee: { type: 'decimal', default: decimal('0') },
      at: 'datetime',
      parts: { type: 'array', of: 'varbinary' },
    },
    primaryKey: ['id'],
    shardingKey: ['id'],
  });

  it('publishes no defaults, and leaves their fields optional', () => {
    const own = z.object({
      id: z
        .string()
        .default(() => crypto.randomUUID())
        .describe('An ID.')
        .optional(),
      time: z.number().catch(() => Date.now()),
    });
    const schemas = componentsOf({ save: validator, own });
    assert.doesNotMatch(JSON.stringify(schemas), /"default"/);
    assert.deepEqual(schemas['app.save']?.required, ['price', 'at', 'parts']);
  });

  it('describes decimals, datetimes, UUIDs and binary values as strings with a format', () => {
    const tip = decimalSchema.refine((value) => value.compare(0) > 0).describe('A tip.');
    const schemas = componentsOf({ save: validator.extend({ tip }) });
    for (const name of ['app.save', 'app.save-result'])
      assert.partialDeepStrictEqual(schemas[name]?.properties, {
        id: { type: 'string', format: 'uuid' },
        price: { type: 'string', format: 'decimal' },
        fee: { type: 'string', format: 'decimal' },
        tip: { type: 'string', format: 'decimal', description: 'A tip.' },
        at: { type: 'string', format: 'date-time' },
        parts: { items: { type: 'string', format: 'byte' } },
      });
  });

  it('makes a component of each definition, under a name of its own', () => {
    const tree: z.ZodType = z.object({ children: z.array(z.lazy(() => tree)) });
    const fields = {
      text: z.string().meta({ id: 'result' }),
      number: z.number().meta({ id: 'a/b' }),
      boolean: z.boolean().meta({ id: 'a b' }),
      json: z.json(),
      tree,
    };
    const schemas = componentsOf({ save: z.object(fields), tree });
    const target = (field: string): unknown => {
      const { $ref = '' } = schemas['app.save']?.properties?.[field] as { $ref?: string };
      return schemas[$ref.replace('#/components/schemas/', '')];
    };
    assert.deepEqual(['text', 'number', 'boolean', 'json'].map(target), [
      { type: 'string' },
      { type: 'number' },
      { type: 'boolean' },
      {},
    ]);
    assert.equal(schemas['app.save-result']?.type, 'object');
    assert.deepEqual(schemas['app.tree']?.properties, {
      children: { type: 'array', items: { $ref: '#/components/schemas/app.tree' } },
    });
  });
});
