/** ACL LOG: the recent denials and failed logins of one gateway. Unlike the audit log, it names keys and channels. */

import type { DenialReason } from '../protocol/denial.js';
import { Double, type Reply, ReplyMap } from '../protocol/reply.js';

/** Equal events count as one entry while they are at most this far apart. */
const GROUPING_MS = 60_000;

export type LogContext = 'toplevel' | 'multi' | 'lua';

export interface AclEvent {
  readonly reason: DenialReason | 'auth';
  readonly context: LogContext;
  readonly object: string;
  readonly user: string;
  /** The client's line of CLIENT LIST. */
  readonly client: string;
}

interface LogEntry extends AclEvent {
  readonly id: number;
  readonly count: number;
  readonly createdMs: number;
  readonly updatedMs: number;
}

export class AclLog {
  /** Newest first. */
  #entries: LogEntry[] = [];
  #nextId = 0;

  add(event: AclEvent, nowMs: number, lengthMax: number): void {
    const at = this.#entries.findIndex((old) => nowMs - old.updatedMs <= GROUPING_MS && isSameEvent(old, event));
    const [earlier] = at < 0 ? [] : this.#entries.splice(at, 1);
    const { id, count, createdMs } = earlier ?? { id: this.#nextId++, count: 0, createdMs: nowMs };
    this.#entries.unshift({ ...event, id, count: count + 1, createdMs, updatedMs: nowMs });
    this.#entries.splice(lengthMax);
  }

  reset(): void {
    this.#entries = [];
  }

  newest(count: number, nowMs: number): Reply {
    return this.#entries.slice(0, Math.max(0, count)).map(
      (entry) =>
        new ReplyMap([
          ['count', entry.count],
          ['reason', entry.reason],
          ['context', entry.context],
          ['object', entry.object],
          ['username', entry.user],
          ['age-seconds', new Double((nowMs - entry.updatedMs) / 1000)],
          ['client-info', entry.client],
          ['entry-id', entry.id],
          ['timestamp-created', Math.floor(entry.createdMs)],
          ['timestamp-last-updated', Math.floor(entry.updatedMs)],
        ]),
    );
  }
}

const isSameEvent = (a: AclEvent, b: AclEvent): boolean =>
  a.reason === b.reason && a.context === b.context && a.object === b.object && a.user === b.user;
