/** The storage interface of the shell. src/tools implements it for a database and for a cluster. */
import type { TypedValue } from '../format/row-text.js';

export interface ShellRow extends TypedValue {
  readonly key: Uint8Array;
  /** Milliseconds since 1970, or 0 if the row never expires. */
  readonly expiresAt: number;
}

export interface ShellRange {
  readonly prefix?: Uint8Array;
  readonly gte?: Uint8Array;
  readonly lt?: Uint8Array;
  readonly limit?: number;
  readonly reverse?: boolean;
  readonly keysOnly?: boolean;
}

export interface ShellCollection {
  /** The names of the collection and its ancestors, outermost first. */
  readonly path: readonly string[];
  readonly text: string;
}

export interface ShellRows {
  /** Lists all collections of the database, whichever one the shell works in. */
  collections(signal: AbortSignal): Promise<readonly ShellCollection[]>;
  get(key: Uint8Array): Promise<ShellRow | undefined>;
  scan(range: ShellRange): Iterable<readonly ShellRow[]> | AsyncIterable<readonly ShellRow[]>;
  /** A `ttlMs` of 0 means that the row never expires. */
  put(key: Uint8Array, value: Uint8Array, ttlMs: number): Promise<void>;
  /** Deletes the keys atomically. */
  del(keys: readonly Uint8Array[]): Promise<void>;
}

export interface ShellTransaction extends ShellRows {
  commit(): Promise<void>;
  rollback(): void;
}

export interface ShellStore extends ShellRows {
  /** The directory or the addresses, for display. */
  readonly place: string;
  /** The reason why the store is read-only, or undefined if it is writable. */
  readonly refusal: { readonly reason: string; readonly hint: string } | undefined;
  begin(): ShellTransaction;
  /** Returns a few completions of a key prefix, for Tab. */
  candidates(prefix: Uint8Array): Promise<readonly Uint8Array[]>;
  close(): Promise<void>;
}
