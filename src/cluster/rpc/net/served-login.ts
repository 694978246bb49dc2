/**
 * The part of the handshake after the welcome, at a node that has a secret (docs/internals/formats/rpc.md). The caller
 * either proves the secret, or logs in as a user with a password or a client certificate. Only the secret lets a caller
 * be a store or a PD member.
 */

import { type Authenticator, SECRET_HOLDER, type Session } from '../../../base/auth/authenticator.js';
import { sourceOf } from '../../../base/auth/login-throttle.js';
import { isSameKey } from '../../../base/auth/scram.js';
import type { Clock, SharedSecret } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import { KIND_LOGIN, KIND_PROOF, protocolViolation } from '../format.js';
import type { FieldReader } from '../messages/field-reader.js';
import type { Channel } from './channel.js';
import {
  acceptedFrame,
  challengeFrame,
  type Greeting,
  type Hello,
  messageIn,
  messageOf,
  proofFrame,
  proofOf,
  readLogin,
  readProof,
  refusalFrame,
} from './handshake.js';

export interface LoginHost {
  readonly clock: Clock;
  readonly channel: Channel;
  readonly authenticator: Authenticator;
  readonly secret: SharedSecret;
  readonly hello: Hello;
  readonly greeting: Greeting;
  /** Opens the connection. @throws NokvError to close it */
  onAccepted(session: Session): void;
}

export class ServedLogin {
  readonly #host: LoginHost;
  readonly #address: string;
  /** Set while the node waits for the proof of this user's password. */
  #challenged: { readonly user: string; readonly transcript: Uint8Array } | undefined;
  /** True once the caller has sent its last message. A connection gets a single attempt. */
  #isComplete = false;

  constructor(host: LoginHost) {
    this.#host = host;
    this.#address = host.channel.connection.remoteAddress;
  }

  /** @throws NokvError NOKV_REFUSED for a message out of turn */
  receive(kind: number, fields: FieldReader): void {
    const mayLogIn = this.#host.hello.storeId === 0 && !this.#challenged;
    if (this.#isComplete || (kind !== KIND_PROOF && !(kind === KIND_LOGIN && mayLogIn))) {
      throw protocolViolation('a message before the connection is open');
    }
    if (kind === KIND_LOGIN) {
      this.#beginLogin(fields);
      return;
    }
    this.#isComplete = true;
    const proof = readProof(fields);
    if (this.#challenged === undefined) this.#checkSecret(proof);
    else this.#checkPassword(this.#challenged.user, this.#challenged.transcript, proof);
  }

  #beginLogin(fields: FieldReader): void {
    const { authenticator, channel, greeting } = this.#host;
    const login = messageIn(fields);
    const { user, hasPassword } = readLogin(fields);
    if (!hasPassword) {
      this.#isComplete = true;
      this.#checkCertificate(user);
      return;
    }
    const frame = challengeFrame(authenticator.saltingOf(user));
    const transcript = Buffer.concat([greeting.hello, greeting.welcome, login, messageOf(frame)]);
    this.#challenged = { user, transcript };
    channel.connection.write(frame);
  }

  #checkSecret(proof: Uint8Array): void {
    const { authenticator, secret, greeting, hello } = this.#host;
    const address = this.#address;
    // The failures of nodes are counted separately, so that an application with a retired secret does not delay the
    // store on its machine.
    const source = sourceOf(address, hello.storeId === 0 ? SECRET_HOLDER : '(node)');
    this.#afterThrottle(source, () => {
      const login = authenticator.loginBySecret(secret, { address, source }, (key) =>
        isSameKey(proof, proofOf(key, 'caller', greeting)),
      );
      if (login !== undefined) {
        this.#accept(login.session, proofFrame(proofOf(login.key, 'node', greeting)));
        return;
      }
      const hint = 'Give both sides the same secret';
      this.#refuse(new NokvError('NOKV_REFUSED', 'Cannot connect: another secret', { hint }));
    });
  }

  #checkPassword(user: string, transcript: Uint8Array, proof: Uint8Array): void {
    const address = this.#address;
    this.#afterThrottle(sourceOf(address, user), () => {
      const login = this.#host.authenticator.loginByProof({ user, address }, transcript, proof);
      if (login !== undefined) this.#accept(login.session, proofFrame(login.proof));
      else this.#refuseUser('wrong user name or password', 'Check the user and its password');
    });
  }

  /** `claimed` is empty if the caller accepts whichever user its certificate names. */
  #checkCertificate(claimed: string): void {
    const { authenticator, channel } = this.#host;
    const { clientName = '' } = channel.connection;
    const user = claimed === '' || claimed === clientName ? clientName : '';
    const session = authenticator.loginByCertificate({ user, address: this.#address });
    if (session !== undefined) {
      this.#accept(session, acceptedFrame());
      return;
    }
    const reason =
      claimed === ''
        ? 'the node asks for a secret or a user, and the client certificate names no user'
        : 'the user has given neither a password nor a client certificate with its name';
    this.#refuseUser(reason, 'Give a user and its password, or add the user that the certificate names');
  }

  /** Runs `check` as soon as the throttle allows it. The time limit of the handshake bounds the wait. */
  #afterThrottle(source: string, check: () => void): void {
    const { authenticator, channel, clock } = this.#host;
    if (channel.isClosed) return;
    const waitMs = authenticator.throttle.waitMs(source);
    if (waitMs > 0) {
      clock.setTimer(waitMs, () => this.#afterThrottle(source, check));
      return;
    }
    try {
      check();
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
      channel.close(error);
    }
  }

  #accept(session: Session, frame: Uint8Array): void {
    this.#host.channel.connection.write(frame);
    this.#host.onAccepted(session);
  }

  /**
   * A node without users may be new, and may not have received them yet. Its refusal therefore says nothing final about
   * the user.
   */
  #refuseUser(reason: string, hint: string): void {
    if (this.#host.authenticator.hasUsers) {
      this.#refuse(new NokvError('NOKV_DENIED', `Cannot log in: ${reason}`, { hint }));
      return;
    }
    const message = 'Cannot connect: the node asks for a secret, and has no users';
    const advice = 'Give the secret of the cluster, or create the user with "nokv user add"';
    this.#refuse(new NokvError('NOKV_REFUSED', message, { hint: advice }));
  }

  #refuse(error: NokvError): void {
    this.#host.channel.closeWith(refusalFrame(error), error);
  }
}
