import { describe, expect, it } from 'vitest';
import { FailureLog } from '../../src/redis/stats/failure-log.js';
import { createSimEnv } from '../../src/tools/sim/env/sim-env.js';

describe('FailureLog', () => {
  it('logs the first failure of a kind at once, and further ones once a second', () => {
    const { clock, log } = createSimEnv(1);
    const failures = new FailureLog(clock, log);
    for (let i = 0; i < 1000; i++) {
      failures.add('NOKV_NO_SPACE', 'no space left');
      if (i === 500) failures.add('NOKV_IO', 'failed');
      clock.advance(2);
    }
    const logged = log
      .of('redis_command_failed')
      .map(({ timeMs, fields }) => [
        timeMs - (log.lines[0]?.timeMs ?? 0),
        fields['code'],
        fields['others_before'] ?? 0,
      ]);
    expect(logged).toEqual([
      [0, 'NOKV_NO_SPACE', 0],
      [1000, 'NOKV_NO_SPACE', 499],
      [1000, 'NOKV_IO', 0],
    ]);
  });
});
