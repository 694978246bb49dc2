/**
 * The call with which `nokv space`, `nokv largest` and `nokv find` inspect the workdir of a running store, and its
 * result. Only a node that supports the cluster feature `inspections` knows it.
 *
 * The caller repeats the same call until the state is `done`. The first one starts the run, and the store stops the run
 * when the calls cease. Every call carries the whole question, so the permissions are checked each time.
 */

import {
  bool,
  bytes,
  checked,
  int,
  list,
  oneOf,
  struct,
  text,
  u8,
  union,
  variant,
} from '../../../base/bytes/schema.js';
import type { UserRange } from '../../../base/key-range.js';
import { BOUNDS } from './common-fields.js';
import { CALL_INSPECT, RESULT_INSPECT } from './tags.js';

/** The limit on the prefixes, keys or versions that a question may ask for. */
export const INSPECTED_ITEMS_MAX = 1000;

export interface SpaceQuestion {
  readonly subject: 'space';
  /** The access guard clears this for a user who may not read all keys. */
  readonly namesKeys: boolean;
}

export interface LargestQuestion {
  readonly subject: 'largest';
  readonly family: number;
  /** Disjoint ranges. The store must have a replica of all their keys. */
  readonly ranges: readonly UserRange[];
  readonly count: number;
  readonly depth: number;
}

export interface FindQuestion {
  readonly subject: 'find';
  readonly families: readonly number[];
  readonly key: Uint8Array;
  readonly versionsMax: number;
}

export type Question = SpaceQuestion | LargestQuestion | FindQuestion;

export interface InspectCall {
  readonly kind: 'inspect';
  /** The caller chooses the id. */
  readonly runId: number;
  readonly question: Question;
}

/** `busy` means that the store works for another caller, and has not started this run. */
const STATES = ['busy', 'running', 'done'] as const;

export interface InspectResult {
  readonly kind: 'inspect';
  readonly state: (typeof STATES)[number];
  /** The progress: rows for `largest`, and otherwise bytes. `total` is 0 if it is unknown. */
  readonly done: number;
  readonly total: number;
  /** The report as tagged JSON, in the state `done`. tools/diagnose/inspect/store-answers.ts defines its fields. */
  readonly json: string;
}

const ITEMS = checked(int, (count) => count >= 1 && count <= INSPECTED_ITEMS_MAX);

export const QUESTION = union<Question, 'subject'>('subject', {
  space: variant(0, { namesKeys: bool }),
  largest: variant(1, { family: u8, ranges: list(struct<UserRange>(BOUNDS)), count: ITEMS, depth: int }),
  find: variant(2, { families: list(u8, 3), key: bytes, versionsMax: ITEMS }),
});

export const INSPECT_CALL = variant<Omit<InspectCall, 'kind'>>(CALL_INSPECT, { runId: int, question: QUESTION });

export const INSPECT_RESULT = variant<Omit<InspectResult, 'kind'>>(RESULT_INSPECT, {
  state: oneOf(STATES),
  done: int,
  total: int,
  json: text,
});
