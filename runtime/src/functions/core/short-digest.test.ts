import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { it } from 'node:test';
import { shortDigest } from './short-digest.ts';

it('a short digest is the start of SHA-256, whatever is hashed before or after it', () => {
  const inputs = Array.from({ length: 200 }, (_, at) =>
    Uint8Array.from({ length: (at * 37) % 200 }, (_, byte) => at + byte),
  );
  assert.deepEqual(
    inputs.map((bytes) => shortDigest(bytes, 16)),
    inputs.map((bytes) => Uint8Array.from(hash('sha256', bytes, 'buffer').subarray(0, 16))),
  );
});
