/** The key agreement of the owner's pipe: ECDH on the curve P-256. Private keys exist only in memory. */

import { createECDH, createHmac, type ECDH } from 'node:crypto';
import type { Random } from '../../base/env.js';
import { hex32 } from '../../base/text/hex.js';
import type { SessionKeys } from './sealed-connection.js';

type Role = 'owner' | 'member';

/** Returns 32 random bytes. */
export function newNonce(random: Random): Buffer {
  return Buffer.from(Array.from({ length: 8 }, () => hex32(random.u32())).join(''), 'hex');
}

export class KeyPair {
  /** The compressed point, in 66 hexadecimal digits. */
  readonly publicKey: string;
  readonly #role: Role;
  readonly #ecdh: ECDH = createECDH('prime256v1');

  constructor(random: Random, role: Role) {
    this.#role = role;
    const secret = newNonce(random);
    // A private key must be less than the order of the curve, which begins with the byte 0xff.
    secret.writeUInt8(secret.readUInt8(0) & 0x7f);
    this.#ecdh.setPrivateKey(secret);
    this.publicKey = this.#ecdh.getPublicKey('hex', 'compressed');
  }

  /**
   * Derives the keys of a connection, for which the owner has chosen `nonce`. @throws if `otherKey` is no point of the
   * curve
   */
  agree(otherKey: string, nonce: Uint8Array): SessionKeys {
    const secret = this.#ecdh.computeSecret(Buffer.from(otherKey, 'hex'));
    const keyOf = (sender: Role, from: string, to: string): Uint8Array =>
      createHmac('sha256', secret).update(`nokv ${sender} ${from} ${to} `).update(nonce).digest();
    return {
      send: keyOf(this.#role, this.publicKey, otherKey),
      receive: keyOf(this.#role === 'owner' ? 'member' : 'owner', otherKey, this.publicKey),
    };
  }
}
