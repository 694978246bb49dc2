/** Turns the credentials that a program or a command gives into those of a handshake. */

import { isName } from '../../base/auth/catalog.js';
import { Login } from '../../base/auth/login.js';
import type { ClientTls, SharedSecret } from '../../base/env.js';
import { NokvError, typeError } from '../../base/errors.js';
import { readPasswordFile, readSecrets } from '../../cluster/config/secret-file.js';
import { RotatingSecret, sharedSecretOf } from '../../env/shared-secret.js';

/**
 * How a client proves who it is. It gives a user, or the secret, or only a client certificate whose common name is a
 * user.
 */
export interface Credentials {
  /**
   * The user to log in as. If it is set, the secret is not used. Without a password, the client certificate must name
   * this user.
   */
  readonly user?: string | undefined;
  /** The password of `user`. */
  readonly password?: string | Uint8Array | undefined;
  /**
   * The path of a file that holds the password. It is read again for each new connection, so that the password can
   * change while the client runs. If the file becomes unreadable, the client uses the last password that it had.
   */
  readonly passwordFile?: string | undefined;
  /** The shared secret of the cluster, which grants everything. Applications should have a user instead. */
  readonly secret?: string | Uint8Array | undefined;
  /** The path of a file that holds the secret. It is read like `passwordFile`. */
  readonly secretFile?: string | undefined;
  /**
   * Enables TLS. `ca` verifies the nodes' certificates; `cert` and `key` are for nodes that require a client
   * certificate. All are PEM text. The client reads this object for each new connection, so assign new fields to it to
   * replace a certificate.
   */
  readonly tls?: ClientTls | undefined;
}

type Text = string | Uint8Array;

/** @throws NokvError NOKV_INVALID; TypeError; IoError for a file that cannot be read */
export function proofsOf(credentials: Credentials): {
  readonly secret: SharedSecret | undefined;
  readonly login: Login | undefined;
} {
  const { user, password, passwordFile, secret, secretFile } = credentials;
  for (const path of [passwordFile, secretFile]) {
    if (path === undefined || typeof path === 'string') continue;
    throw typeError('Cannot connect: passwordFile and secretFile must be paths');
  }
  if (user === undefined && (password !== undefined || passwordFile !== undefined)) {
    throw new NokvError('NOKV_INVALID', 'Cannot connect: there is a password, but no user', {
      hint: 'Give the user too',
    });
  }
  if (user !== undefined || secretFile === undefined) {
    // A secret beside a user is not sent. It is still registered, because a heap snapshot would reveal it.
    const login = user === undefined ? undefined : loginOf(user, credentials);
    return { secret: secret === undefined ? undefined : sharedSecretOf(secret), login };
  }
  const current = following(secret, () => readSecrets(secretFile));
  const keys = () => current().keys();
  return { secret: { keys, proof: (message) => current().proof(message) }, login: undefined };
}

function loginOf(user: string, { password, passwordFile }: Credentials): Login {
  if (typeof user !== 'string') throw typeError('Cannot connect: user must be a string');
  if (!isName(user)) throw new NokvError('NOKV_INVALID', 'Cannot connect: the user name is not valid');
  if (password === undefined && passwordFile === undefined) return new Login(user);
  if (password !== undefined && typeof password !== 'string' && !(password instanceof Uint8Array)) {
    throw typeError('Cannot connect: password must be a string or a Uint8Array');
  }
  if (password?.length === 0) throw new NokvError('NOKV_INVALID', 'Cannot connect: the password is empty');
  const current = following(password, () =>
    passwordFile === undefined ? [password as Text] : [readPasswordFile(passwordFile)],
  );
  return new Login(user, () => current().text);
}

/**
 * Returns a function that calls `read` and returns the newest credential that could be read. Without `initial`, the
 * first read happens at once, and may throw. A password is held like a secret, so that it guards the heap snapshots of
 * this process in the same way.
 */
function following(initial: Text | undefined, read: () => readonly Text[]): () => RotatingSecret {
  const held = new RotatingSecret(initial === undefined ? read() : [initial]);
  return () => {
    try {
      held.replace(read());
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
    }
    return held;
  };
}
