/**
 * The failpoints of a real process, which the variable NOKV_FAILPOINTS enables (docs/internals/testing.md):
 *
 *   NOKV_FAILPOINTS='before-commit=kill@3,before-split=sleep(500)'
 */

import type { Log } from '../base/env.js';
import { NokvError } from '../base/errors.js';
import { type Failpoint, FAILPOINTS, type Failpoints } from '../base/failpoints.js';
import { closestName } from '../base/text/closest-name.js';
import { NodeLog } from './node-log.js';

const VARIABLE = 'NOKV_FAILPOINTS';
/** NAME=ACTION, and optionally @N to act only at the Nth hit. A sleep lasts less than three hours. */
const RULE = /^([^=]*)=(kill|stop|log|sleep\((\d{1,7})\))(?:@([1-9]\d{0,8}))?$/;

interface Rule {
  readonly action: string;
  readonly sleepMs: number;
  /** The only hit at which the rule acts, counted from 1. With 0 it acts at every hit. */
  readonly onlyHit: number;
  hits: number;
}

export class NodeFailpoints implements Failpoints {
  readonly #rules = new Map<Failpoint, Rule>();
  readonly #log: Log;

  /** @throws NokvError NOKV_INVALID for a malformed rule, or an unknown or repeated name */
  constructor(text: string, log: Log) {
    this.#log = log;
    for (const part of text.split(',')) {
      const [point, rule] = parseRule(part.trim());
      if (this.#rules.has(point)) throw invalid(`it names ${point} twice`, 'Give each failpoint one rule');
      this.#rules.set(point, rule);
    }
  }

  hit(point: Failpoint): void {
    const rule = this.#rules.get(point);
    if (rule === undefined) return;
    const { action, sleepMs, onlyHit } = rule;
    const hit = ++rule.hits;
    if (onlyHit !== 0 && hit !== onlyHit) return;
    this.#log.write('warn', 'failpoint', { name: point, action, hit });
    if (action === 'kill') process.kill(process.pid, 'SIGKILL');
    else if (action === 'stop') process.kill(process.pid, 'SIGSTOP');
    else if (sleepMs > 0) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, sleepMs);
  }
}

/** All Envs of a thread share one instance, so that hits are counted across them. */
let shared: NodeFailpoints | undefined;

/** Returns undefined if the variable is not set or is empty. @throws as the constructor of NodeFailpoints */
export function processFailpoints(): Failpoints | undefined {
  const text = process.env[VARIABLE] ?? '';
  if (text === '') return undefined;
  shared ??= new NodeFailpoints(text, new NodeLog());
  return shared;
}

function parseRule(text: string): readonly [Failpoint, Rule] {
  const [, name = '', action, sleepMs = '0', onlyHit = '0'] = RULE.exec(text) ?? [];
  if (action === undefined) {
    const hint = 'Write NAME=ACTION or NAME=ACTION@N, where ACTION is kill, stop, log or sleep(MILLISECONDS)';
    throw invalid(`"${text}" is not a rule`, hint);
  }
  const point = FAILPOINTS.find((known) => known === name);
  if (point === undefined) {
    const closest = closestName(name, FAILPOINTS);
    const hint = closest === undefined ? `The failpoints are ${FAILPOINTS.join(', ')}` : `Did you mean ${closest}?`;
    throw invalid(`there is no failpoint "${name}"`, hint);
  }
  return [point, { action, sleepMs: Number(sleepMs), onlyHit: Number(onlyHit), hits: 0 }];
}

function invalid(reason: string, hint: string): NokvError {
  const details = { variable: VARIABLE };
  return new NokvError('NOKV_INVALID', `Cannot read ${VARIABLE}: ${reason}`, { hint, details });
}
