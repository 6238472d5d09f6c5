import assert from 'node:assert/strict';
import { it } from 'node:test';
import { z } from 'zod';
import { outlineInput } from './outline-input.ts';

it('outlines an input with the items of its arrays', () => {
  const line = z.object({ sku: z.string(), size: z.object({ cm: z.number() }).optional() });
  const order = z.object({ lines: z.array(line), at: z.tuple([z.number(), z.string()]) });
  assert.equal(
    outlineInput(order),
    '{lines: {sku: string, size?: object}[], at: [number, string]}',
  );
  assert.equal(outlineInput(z.array(z.string())), 'string[]');
  assert.equal(outlineInput(z.array(z.unknown())), '…[]');
  assert.equal(outlineInput(undefined), 'none');
});
