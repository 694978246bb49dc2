/** The secret and the audit log of a `nokv serve` or `nokv pd` process. SIGHUP reloads the file of the secret. */

import { AuditLog } from '../../base/auth/audit-log.js';
import type { Env, Log, SharedSecret } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { onReload } from '../../base/reload.js';
import { readSecrets } from '../../cluster/config/secret-file.js';
import { openAuditFile } from '../../env/audit-file.js';
import { RotatingSecret } from '../../env/shared-secret.js';

export interface AccessFiles {
  readonly secret?: string | Uint8Array | undefined;
  /** Takes precedence over `secret`. */
  readonly secretFile?: string | undefined;
  /** Default: the audit log is part of the node's log. */
  readonly auditFile?: string | undefined;
}

export interface NodeAccess {
  readonly secret: SharedSecret | undefined;
  readonly auditLog: Log;
  /** Stops reloading. */
  readonly close: () => void;
}

/**
 * `usualLog` receives the audit events if they have no file.
 * @throws as `readSecrets` and `openAuditFile`; NokvError NOKV_INVALID for an audit log without a secret
 */
export function openNodeAccess(env: Env, files: AccessFiles, usualLog: Log = env.log): NodeAccess {
  const { secret: text, secretFile, auditFile } = files;
  const given = text === undefined ? [] : [text];
  const texts = secretFile === undefined ? given : readSecrets(secretFile);
  if (auditFile !== undefined && texts.length === 0) {
    throw new NokvError('NOKV_INVALID', 'Cannot keep an audit log: the node has no secret', {
      hint: 'Give --secret-file. A node without a secret does not know its callers',
    });
  }
  const auditLog = auditFile === undefined ? usualLog : openAuditFile(auditFile, env.log);
  const secret = texts.length === 0 ? undefined : new RotatingSecret(texts);
  if (secret === undefined || secretFile === undefined) {
    return { secret, auditLog, close: () => undefined };
  }
  const close = onReload('secret', () => {
    const isChanged = secret.replace(readSecrets(secretFile));
    if (isChanged) new AuditLog(auditLog, env.clock).secretsChanged(secret.keys().length);
    return isChanged;
  });
  return { secret, auditLog, close };
}
