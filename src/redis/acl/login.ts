/** The identity of a connection. */

import type { Session } from '../../base/auth/authenticator.js';

/** The user of a connection that has not logged in, and of AUTH without a name. */
export const DEFAULT_USER = 'default';

/** The user of a connection, and the proof that the client gave. The login ends when that proof is no longer valid. */
export interface Login {
  readonly user: string;
  readonly proof: 'none' | 'requirepass' | Session;
}

export const DEFAULT_LOGIN: Login = { user: DEFAULT_USER, proof: 'none' };
