/** The error for a command that a user may not run. */

import { shown } from './error-text.js';
import { RedisError } from './reply.js';

export type DenialReason = 'command' | 'key' | 'channel';

/** ACL LOG and ACL DRYRUN show this many bytes of a key or channel. */
const OBJECT_BYTES_MAX = 1024;

export class Denial extends RedisError {
  readonly user: string;
  /** The command id. */
  readonly command: string;
  readonly reason: DenialReason;
  /** The command id, key or channel that is not allowed. */
  readonly object: string;
  /** The key or channel among the arguments. It is valid only as long as they are. */
  readonly argument: Buffer | undefined;

  /** `text` replaces the usual reply. */
  constructor(user: string, command: string, reason: DenialReason, object?: Buffer, text?: string) {
    super(
      text ??
        (reason === 'command'
          ? `NOPERM User ${user} has no permissions to run the '${command}' command`
          : `NOPERM No permissions to access a ${reason}`),
    );
    this.user = user;
    this.command = command;
    this.reason = reason;
    this.argument = object;
    this.object = object === undefined ? command : shown(object, OBJECT_BYTES_MAX);
  }

  /** The reply of ACL DRYRUN. */
  get explanation(): string {
    const verb = this.reason === 'command' ? 'run' : 'access';
    return `User ${this.user} has no permissions to ${verb} the '${this.object}' ${this.reason}`;
  }
}
