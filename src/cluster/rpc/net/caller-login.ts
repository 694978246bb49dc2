/**
 * The caller's part of the handshake after the welcome (docs/internals/formats/rpc.md). The caller proves the cluster
 * secret or a user's password, and demands the same proof from the node. With a client certificate, TLS has already
 * authenticated both sides.
 */

import { keysOf } from '../../../base/auth/authenticator.js';
import type { Login } from '../../../base/auth/login.js';
import { clientProof, hashesOf, isSameKey, serverProof } from '../../../base/auth/scram.js';
import type { ClientTls, Env, SharedSecret } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import { KIND_ACCEPTED, KIND_CHALLENGE, KIND_PROOF, protocolViolation } from '../format.js';
import type { FieldReader } from '../messages/field-reader.js';
import type { Channel } from './channel.js';
import {
  type Greeting,
  loginFrame,
  messageIn,
  messageOf,
  proofFrame,
  proofOf,
  readChallenge,
  readProof,
  type Welcome,
} from './handshake.js';

export interface CallerCredentials {
  readonly tls: ClientTls | undefined;
  readonly secret: SharedSecret | undefined;
  /** Logs in as a user. It takes precedence over `secret`. */
  readonly login?: Login | undefined;
}

/** One state of the login, with the contract of `CallerLogin.receive`. */
type Step = (kind: number, fields: FieldReader) => boolean;

export class CallerLogin {
  readonly #env: Env;
  readonly #channel: Channel;
  readonly #greeting: Greeting;
  #next: Step = unexpected;
  /** The key that both sides have proved, and the secret from which it came. Undefined for a user. */
  #proved: { readonly secret: SharedSecret; readonly key: SharedSecret } | undefined;

  constructor(env: Env, channel: Channel, greeting: Greeting) {
    this.#env = env;
    this.#channel = channel;
    this.#greeting = greeting;
  }

  /**
   * Answers the welcome. Returns true if the node needs no login. @throws NokvError NOKV_REFUSED if the credentials do
   * not fit the node
   */
  begin({ needsProof }: Welcome, { tls, secret, login }: CallerCredentials, isNode: boolean): boolean {
    if (login !== undefined) {
      if (!needsProof) {
        throw refused('the node has no secret, and so no users', 'Check the address, or omit the user');
      }
      this.#logIn(login);
    } else if (secret !== undefined) {
      const hint = 'Check the address; configure the secret on both sides or on neither';
      if (!needsProof) throw refused('the node asks for no secret', hint);
      this.#proveSecret(secret);
    } else if (needsProof) {
      const hint = 'Give the secret of the cluster, or a user and its password';
      // A certificate can log in a client, but never a store or a PD member.
      if (isNode || tls?.cert === undefined) throw refused('the node asks for a secret', hint);
      this.#logIn(undefined);
    }
    return !needsProof;
  }

  /**
   * Handles the node's next message, and returns true if the connection is then open. @throws NokvError NOKV_REFUSED
   */
  receive(kind: number, fields: FieldReader): boolean {
    const step = this.#next;
    this.#next = unexpected;
    return step(kind, fields);
  }

  /** True if a rotation has ended the secret with which this connection was opened. */
  get isSecretRetired(): boolean {
    return this.#proved !== undefined && !keysOf(this.#proved.secret).includes(this.#proved.key);
  }

  #proveSecret(secret: SharedSecret): void {
    const key = keysOf(secret)[0] as SharedSecret;
    this.#proved = { secret, key };
    this.#expectProof(proofOf(key, 'node', this.#greeting), 'secret');
    this.#channel.connection.write(proofFrame(proofOf(key, 'caller', this.#greeting)));
  }

  /** Without `login`, the caller is whichever user its certificate names. */
  #logIn(login: Login | undefined): void {
    const hasPassword = login?.hasPassword === true;
    const frame = loginFrame({ user: login?.user ?? '', hasPassword });
    const sent = Buffer.concat([this.#greeting.hello, this.#greeting.welcome, messageOf(frame)]);
    this.#channel.connection.write(frame);
    this.#next = (kind, fields) => {
      if (kind !== (hasPassword ? KIND_CHALLENGE : KIND_ACCEPTED)) return unexpected();
      if (login === undefined || !hasPassword) {
        fields.finish();
        return true;
      }
      const transcript = Buffer.concat([sent, messageIn(fields)]);
      const hashes = hashesOf(this.#env);
      login.keysFor(hashes, readChallenge(fields)).then(
        (keys) => {
          this.#expectProof(serverProof(hashes, keys, transcript), 'password');
          this.#channel.connection.write(proofFrame(clientProof(hashes, keys, transcript)));
        },
        (error: unknown) => this.#channel.close(error as Error),
      );
      return false;
    };
  }

  #expectProof(expected: Uint8Array, what: string): void {
    this.#next = (kind, fields) => {
      if (kind === KIND_PROOF && isSameKey(readProof(fields), expected)) return true;
      throw refused(`the node does not know the ${what}`, `Check the address and the ${what}`);
    };
  }
}

function unexpected(): never {
  throw protocolViolation('a message before the connection is open');
}

export function refused(reason: string, hint: string): NokvError {
  return new NokvError('NOKV_REFUSED', `Cannot connect: ${reason}`, { hint });
}
