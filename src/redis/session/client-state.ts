/** The per-connection settings that a client can change and that RESET restores. */
import type { ReplyMode } from './client.js';
import { Handshake } from './handshake.js';
import type { Subscriptions } from '../push/channels.js';
import type { Protocol } from '../protocol/resp-writer.js';
import type { Tracker } from '../tracking/tracker.js';

export class ClientState {
  db: number;
  protocol: Protocol;
  replyMode: ReplyMode;
  name: string;
  clientLib: string;
  clientLibVersion: string;
  isNoEvict: boolean;
  isNoTouch: boolean;
  /**
   * The client tried to SELECT a database that does not exist. Its data commands are refused, so that they cannot reach another
   * database.
   */
  isAstray: boolean;
  subscriptions: Subscriptions | undefined;
  tracker: Tracker | undefined;
  /** RESET keeps it. */
  readonly handshake = new Handshake();

  constructor() {
    this.db = 0;
    this.protocol = 2;
    this.replyMode = 'on';
    this.name = '';
    this.clientLib = '';
    this.clientLibVersion = '';
    this.isNoEvict = false;
    this.isNoTouch = false;
    this.isAstray = false;
    this.subscriptions = undefined;
    this.tracker = undefined;
  }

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
