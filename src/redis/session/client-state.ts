/** The per-connection settings that a client can change and that RESET restores. */

import type { ReplyMode } from '../client.js';
import { Handshake } from '../client/handshake.js';
import type { Protocol } from '../protocol/resp-writer.js';
import type { Subscriptions } from '../push/channels.js';
import type { Tracker } from '../tracking/tracker.js';

export class ClientState {
  db = 0;
  protocol: Protocol = 2;
  replyMode: ReplyMode = 'on';
  name = '';
  clientLib = '';
  clientLibVersion = '';
  isNoEvict = false;
  isNoTouch = false;
  /**
   * The client tried to SELECT a database that does not exist. Its data commands are refused, so that they cannot reach
   * another database.
   */
  isAstray = false;
  subscriptions: Subscriptions | undefined = undefined;
  tracker: Tracker | undefined = undefined;
  /** RESET keeps it. */
  readonly handshake = new Handshake();

  get isOnlyListening(): boolean {
    return this.subscriptions !== undefined && this.protocol === 2;
  }

  /** Restores the defaults for RESET. The library name and version are kept. */
  protected forgetState(): void {
    this.db = 0;
    this.protocol = 2;
    this.replyMode = 'on';
    this.name = '';
    this.isNoEvict = false;
    this.isNoTouch = false;
    this.isAstray = false;
  }

  /** Called after each command, because CLIENT REPLY SKIP applies to the following command. */
  protected stepReplyMode(): void {
    if (this.replyMode === 'on') return;
    if (this.replyMode === 'skip') this.replyMode = 'on';
    else if (this.replyMode === 'skip-next') this.replyMode = 'skip';
  }
}
