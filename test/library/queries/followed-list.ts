/**
 * Consumes one live list, and checks its states against the history of the model.
 *
 * Every state must be the first page of one version of the rows, must not be older than the state before it, and must
 * differ from that state. A list may skip versions. The test adds a version before it starts the write, because a list
 * can see a write before the writer.
 */

import { isDeepStrictEqual } from 'node:util';
import { expect } from 'vitest';
import { firstPageOf, plain, type Query, type Row, type Rows } from './list-model.js';

export interface Version {
  readonly rows: Rows;
  /** The rows of a `clear` that is under way. It is not atomic, so a state may have any of them. */
  readonly leaving?: Rows;
}

interface State {
  readonly rows: readonly Row[];
  readonly cursor: string | undefined;
}

function isStateOf({ rows, leaving }: Version, query: Query, state: readonly Row[]): boolean {
  const staying = [...(leaving ?? [])].filter(([key]) => state.some((row) => row.key === key));
  return isDeepStrictEqual(state, firstPageOf(new Map([...rows, ...staying]), query));
}

export class FollowedList {
  /** The number of states so far. */
  states = 0;
  readonly #query: Query;
  readonly #history: readonly Version[];
  readonly #controller = new AbortController();
  readonly #ended: Promise<void>;
  /** The oldest version that the last state can belong to. */
  #version: number;
  #shown: readonly Row[] | undefined;
  #cursor: string | undefined;
  #failure: unknown;

  /** The caller keeps appending to `history`. The consumer awaits `pause` after each state. */
  constructor(
    query: Query,
    history: readonly Version[],
    live: (signal: AbortSignal) => AsyncIterable<State>,
    pause: () => unknown,
  ) {
    [this.#query, this.#history, this.#version] = [query, history, history.length - 1];
    this.#ended = this.#consume(live, pause).catch((error: unknown) => {
      if (error !== this.#controller.signal.reason) this.#failure = error;
    });
  }

  async #consume(live: (signal: AbortSignal) => AsyncIterable<State>, pause: () => unknown): Promise<void> {
    for await (const state of live(this.#controller.signal)) {
      this.#check(state);
      await pause();
    }
    expect(this.#controller.signal.aborted, `${this.#name} has ended by itself`).toBe(true);
  }

  get #name(): string {
    return `The list ${JSON.stringify(this.#query)}`;
  }

  get #newest(): Row[] {
    return firstPageOf(this.#history.at(-1)!.rows, this.#query);
  }

  #check({ rows, cursor }: State): void {
    expect([rows, cursor], `${this.#name} has repeated a state`).not.toEqual([this.#shown, this.#cursor]);
    const state = plain(rows);
    const later = this.#history.slice(this.#version);
    const skipped = later.findIndex((version) => isStateOf(version, this.#query, state));
    if (skipped < 0) {
      expect(state, `${this.#name} has a state of no version since its last`).toStrictEqual(this.#newest);
    }
    this.#version += skipped;
    this.#shown = rows;
    this.#cursor = cursor;
    this.states++;
  }

  /** True if the list shows the newest version, or has failed. */
  get isDone(): boolean {
    return this.#failure !== undefined || isDeepStrictEqual(this.#shown && plain(this.#shown), this.#newest);
  }

  /**
   * This does not advance the list's version. If a row has come and gone, a running read may still show it afterwards.
   */
  expectNewest(): void {
    if (this.#failure !== undefined) throw this.#failure as Error;
    expect(this.#shown && plain(this.#shown), `${this.#name} is stale`).toEqual(this.#newest);
  }

  async end(): Promise<void> {
    this.#controller.abort();
    await this.#ended;
    if (this.#failure !== undefined) throw this.#failure as Error;
  }
}
