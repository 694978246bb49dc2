/** What the shell reads and writes: src/tools/shell-store.ts has it, of a database or a cluster. */

export interface ShellRow {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** Wall milliseconds; 0: never. */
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

export interface ShellRows {
  get(key: Uint8Array): Promise<ShellRow | undefined>;
  scan(range: ShellRange): Iterable<readonly ShellRow[]> | AsyncIterable<readonly ShellRow[]>;
  /** `ttlMs` 0: it stays. */
  put(key: Uint8Array, value: Uint8Array, ttlMs: number): Promise<void>;
  /** All or none. */
  del(keys: readonly Uint8Array[]): Promise<void>;
}

export interface ShellTransaction extends ShellRows {
  commit(): Promise<void>;
  rollback(): void;
}

export interface ShellStore extends ShellRows {
  /** For the user: the directory, or the addresses. */
  readonly place: string;
  /** Why nothing can be written, and what to do; undefined when it can. */
  readonly refusal: { readonly reason: string; readonly hint: string } | undefined;
  begin(): ShellTransaction;
  /** What keys go on with behind a prefix, as text for keys; not more than a few. */
  candidates(prefix: Uint8Array): Promise<readonly Uint8Array[]>;
  close(): Promise<void>;
}
