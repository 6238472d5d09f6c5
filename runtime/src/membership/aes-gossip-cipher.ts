/**
 * Encrypts gossip datagrams with AES-256-GCM. The key is derived by HKDF from the cluster cookie (the shared secret)
 * and the sending process's random session ID. The nonce is the sender's datagram counter.
 */
import { Buffer } from 'node:buffer';
import {
  createCipheriv,
  createDecipheriv,
  createSecretKey,
  hkdfSync,
  type KeyObject,
} from 'node:crypto';
import type { Keyring } from '../foundation/keyring.ts';
import { COUNTER_BYTES, HEADER_BYTES, SESSION_BYTES, TAG_BYTES } from './core/envelope.ts';
import type { GossipCipher } from './gossip-cipher.ts';

const ALGORITHM = 'aes-256-gcm';
const NONCE_BYTES = 12;
/** This is room for several sessions of each instance of a large cluster. */
const KEYS_MAX = 1024;

export function aesGossipCipher(keyring: Keyring): GossipCipher {
  const keys = new SessionKeys(keyring);
  return {
    seal({ header, content }) {
      const key = keys.find(keyring.current, header);
      keys.keep(keyring.current, header, key);
      const cipher = createCipheriv(ALGORITHM, key, nonceOf(header));
      cipher.setAAD(header);
      return Buffer.concat([header, cipher.update(content), cipher.final(), cipher.getAuthTag()]);
    },
    open(datagram) {
      if (datagram.length < HEADER_BYTES + TAG_BYTES) return undefined;
      const header = datagram.subarray(0, HEADER_BYTES);
      for (const cookie of keyring.accepted) {
        const key = keys.find(cookie, header);
        const content = decrypt(key, datagram);
        if (content === undefined) continue;
        keys.keep(cookie, header, key);
        return { header, content };
      }
      return undefined;
    },
  };
}

/**
 * Remembers derived keys, because deriving one costs more than encrypting a datagram. Only a key that has authenticated
 * a datagram is kept, so forged sessions displace none. All keys are dropped when the cookies change.
 */
class SessionKeys {
  readonly #keyring: Keyring;
  readonly #keys = new Map<string, KeyObject>();
  #cookies: readonly string[];

  constructor(keyring: Keyring) {
    this.#keyring = keyring;
    this.#cookies = keyring.accepted;
  }

  find(cookie: string, header: Uint8Array): KeyObject {
    if (this.#cookies !== this.#keyring.accepted) this.#keys.clear();
    this.#cookies = this.#keyring.accepted;
    return this.#keys.get(nameOf(cookie, header)) ?? deriveKey(cookie, header);
  }

  keep(cookie: string, header: Uint8Array, key: KeyObject): void {
    if (this.#keys.size > KEYS_MAX) this.#keys.clear();
    this.#keys.set(nameOf(cookie, header), key);
  }
}

function decrypt(key: KeyObject, datagram: Uint8Array): Uint8Array | undefined {
  const header = datagram.subarray(0, HEADER_BYTES);
  const decipher = createDecipheriv(ALGORITHM, key, nonceOf(header), { authTagLength: TAG_BYTES });
  decipher.setAAD(header).setAuthTag(datagram.subarray(-TAG_BYTES));
  const content = decipher.update(datagram.subarray(HEADER_BYTES, -TAG_BYTES));
  try {
    decipher.final();
    return new Uint8Array(content);
  } catch {
    // Authentication failed: the datagram was damaged, forged or encrypted with another cookie.
    return undefined;
  }
}

function sessionOf(header: Uint8Array): Uint8Array {
  return header.subarray(1, 1 + SESSION_BYTES);
}

function nameOf(cookie: string, header: Uint8Array): string {
  return String.fromCharCode(...sessionOf(header)) + cookie;
}

function deriveKey(cookie: string, header: Uint8Array): KeyObject {
  const bytes = hkdfSync('sha256', cookie, sessionOf(header), 'tonearm gossip', 32);
  return createSecretKey(new Uint8Array(bytes));
}

function nonceOf(header: Uint8Array): Uint8Array {
  const nonce = new Uint8Array(NONCE_BYTES);
  nonce.set(header.subarray(-COUNTER_BYTES), NONCE_BYTES - COUNTER_BYTES);
  return nonce;
}
