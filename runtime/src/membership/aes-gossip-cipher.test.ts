import assert from 'node:assert/strict';
import { it } from 'node:test';
import { ClusterKeyring } from '../foundation/keyring.ts';
import { aesGossipCipher } from './aes-gossip-cipher.ts';
import { HEADER_BYTES } from './core/envelope.ts';

it('the gossip cipher follows a rotation of the cookie, although it remembers keys', () => {
  const envelope = { header: new Uint8Array(HEADER_BYTES).fill(7), content: Uint8Array.of(1, 2) };
  const [sending, receiving] = [new ClusterKeyring('old'), new ClusterKeyring('old')];
  const [sender, receiver] = [aesGossipCipher(sending), aesGossipCipher(receiving)];
  const old = sender.seal(envelope);
  assert.deepEqual(receiver.open(old)?.content, envelope.content);

  sending.replace('new', ['old']);
  const rotated = sender.seal(envelope);
  assert.equal(receiver.open(rotated), undefined);
  receiving.replace('old', ['new']);
  for (const datagram of [old, rotated])
    assert.deepEqual(receiver.open(datagram)?.content, envelope.content);

  receiving.replace('new', []);
  assert.equal(receiver.open(old), undefined);
  assert.deepEqual(receiver.open(rotated)?.content, envelope.content);
});
