import assert from 'node:assert/strict';
import { it } from 'node:test';
import { PeerError } from '../../net/peers.ts';
import { STREAM_CALLS } from '../../streams/core/consumer-protocol.ts';
import type { StreamRouter } from '../../streams/stream-router.ts';
import type { Caller } from './procedures.ts';
import { withStreams } from './stream-calls.ts';

it('a stream call that cannot reach a leader fails with a code that says whether it was sent', async () => {
  for (const [kind, code] of [
    ['not-sent', 'PEER_UNREACHABLE'],
    ['unknown', 'OUTCOME_UNKNOWN'],
  ] as const) {
    const router = { read: () => Promise.reject(new PeerError(kind, 'The leader is gone.')) };
    const call = withStreams(router as unknown as StreamRouter, () => assert.fail());
    await assert.rejects(async () => call(STREAM_CALLS.read, ['feed'], {} as Caller), { code });
  }
});
