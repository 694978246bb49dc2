/** The record of a slow or large request, as `nokv slow` shows it (docs/operations/slow-requests.md). */

/** A request, a sync or a stall is slow from this duration on. */
export const SLOW_MS = 100;

/** What a request can wait for. `thread` is the time in which the main thread was blocked or the process was paused. */
export type Wait = 'queue' | 'lock' | 'timestamp' | 'replication' | 'disk' | 'thread';

/** The other end of a connection. */
export interface SlowCaller {
  /** Absent in a cluster without a secret. */
  readonly user?: string | undefined;
  /** The address of the socket, as HOST:PORT. */
  readonly client?: string | undefined;
}

/** One slow or large request. A sync, a stall or a pause of the process itself has no caller, region or key. */
export interface SlowEvent extends SlowCaller {
  /** The kind of call, or else `sync`, `stall` or `pause`. */
  readonly call: string;
  readonly duration_ms: number;
  /** The size of the request and of the rows in its response. */
  readonly bytes: number;
  /** The milliseconds of each wait. */
  readonly waits: Readonly<Partial<Record<Wait, number>>>;
  readonly region?: number | undefined;
  /** The beginning of the first key in hexadecimal, and the byte of its column family if the call names one. */
  readonly key?: string | undefined;
  readonly family?: number | undefined;
  /** The connection whose lock or reservation the request has waited for. */
  readonly holder?: SlowCaller | undefined;
  /** The error code, if the request has failed. */
  readonly error?: string | undefined;
}

/** The worst of several similar events, and the totals of all of them. */
export interface SlowRecord extends SlowEvent {
  /** The wall time at which the worst event began. */
  readonly time_ms: number;
  /** The longest wait, or `size` for a large request, whatever it has waited for. */
  readonly cause: Wait | 'size';
  /** Set in place of `key` for a user who may not read it. */
  readonly is_key_hidden?: boolean | undefined;
  readonly count: number;
  readonly total_ms: number;
  readonly total_bytes: number;
  /** The wall times at which the first event began, and the last one ended. */
  readonly first_ms: number;
  readonly last_ms: number;
}

/** The name `(secret)` has its own parentheses. */
export const callerText = ({ user, client }: SlowCaller): string | undefined =>
  user === undefined ? client : `${client} ${user.startsWith('(') ? user : `(${user})`}`;

/** Stands for a key that the user may not read. */
export const HIDDEN_KEY = '(hidden)';
