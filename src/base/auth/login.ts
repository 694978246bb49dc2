/**
 * The name and password with which a client logs in. All its connections share one Login, so that the password is
 * hashed once.
 */

import type { Hashes } from '../hashes.js';
import type { Salting } from './catalog.js';
import { deriveKeys, type PasswordKeys } from './scram.js';

export class Login {
  readonly user: string;
  readonly #password: (() => string | Uint8Array) | undefined;
  /** The last derivation, under a name that covers all its inputs. */
  #derived: { readonly name: string; readonly keys: Promise<PasswordKeys> } | undefined;

  /**
   * `password` is called for each connection, and must not throw. Without it, the client certificate must name the
   * user.
   */
  constructor(user: string, password?: () => string | Uint8Array) {
    this.user = user;
    this.#password = password;
  }

  get hasPassword(): boolean {
    return this.#password !== undefined;
  }

  /** Requires `hasPassword`. */
  keysFor(hashes: Hashes, salting: Salting): Promise<PasswordKeys> {
    const digest = hashes.sha256(this.#password?.() ?? '');
    const name = `${Buffer.concat([digest, salting.salt]).toString('hex')} ${salting.iterations}`;
    if (this.#derived?.name !== name) {
      this.#derived = { name, keys: deriveKeys(hashes, digest, salting) };
    }
    return this.#derived.keys;
  }
}
