/**
 * The evaluators of a simulated store. Computing takes no simulated time, so an evaluator could never exceed its time
 * slice. Here each reading of its clock stands for some work instead, and a call that holds the store's thread for too
 * long ends the store.
 */

import type { Clock, Env } from '../../../base/env.js';
import type { Evaluator, Evaluators } from '../../../cluster/raftstore/execute/evaluator.js';
import { evaluatorsOf } from '../../../server/store/node.js';

const WORK_MS_PER_READING = 0.1;
/** Raft's heartbeats would be late after this time. */
const CALL_MS_MAX = 200;

export function meteredEvaluators(env: Env, onFailure: (error: Error) => void): Evaluators {
  let workMs = 0;
  const clock: Clock = {
    monotonicMs: () => env.clock.monotonicMs() + (workMs += WORK_MS_PER_READING),
    nowMs: () => env.clock.nowMs(),
    setTimer: (delayMs, callback) => env.clock.setTimer(delayMs, callback),
    sleep: (delayMs) => env.clock.sleep(delayMs),
    nextTurn: () => env.clock.nextTurn(),
  };
  const metered = (evaluator: Evaluator): Evaluator => ({
    evaluate: (input, rows) => {
      const beforeMs = workMs;
      const evaluation = evaluator.evaluate(input, rows);
      const tookMs = Math.round(workMs - beforeMs);
      if (tookMs > CALL_MS_MAX) onFailure(new Error(`a call has held the thread for ${tookMs} ms`));
      return evaluation;
    },
  });
  return new Map(Array.from(evaluatorsOf({ ...env, clock }), ([id, one]) => [id, metered(one)]));
}
