/** What a client has said about itself and how it wants its replies; RESET takes it back. */
import type { ReplyMode } from './client.js';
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
  /** It has selected a database that is not there: it gets no data of another one. */
  isAstray: boolean;
  subscriptions: Subscriptions | undefined;
  tracker: Tracker | undefined;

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

  /** As RESET does: the library stays the one it was. */
  protected forgetState(): void {
    this.db = 0;
    this.protocol = 2;
    this.replyMode = 'on';
    this.name = '';
    this.isNoEvict = false;
    this.isNoTouch = false;
    this.isAstray = false;
  }

  /** After each command: CLIENT REPLY SKIP is about the next one. */
  protected stepReplyMode(): void {
    if (this.replyMode === 'on') return;
    if (this.replyMode === 'skip') this.replyMode = 'on';
    else if (this.replyMode === 'skip-next') this.replyMode = 'skip';
  }
}
