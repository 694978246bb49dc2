import { describe, expect, it } from 'vitest';
import { runBlocking } from '../../../src/base/files/sync-steps.js';
import { BATCH_BYTES_MAX, GIB, VALUE_LOG_FILE_BYTES_MAX } from '../../../src/base/limits.js';
import { ActiveValueLog } from '../../../src/engine/vlog/active-value-log.js';
import { ValueLogWriter } from '../../../src/engine/vlog/writer.js';
import { createSimEnv } from '../../../src/tools/sim/env/sim-env.js';

function activeValueLog(): ActiveValueLog {
  const { fs } = createSimEnv(1);
  let fileNumber = 0;
  return new ActiveValueLog(
    {
      createSegment: () => {
        const header = { fileNumber: ++fileNumber, bucket: 0, identity: '0'.repeat(16) };
        return ValueLogWriter.create(fs, `/${fileNumber}`, { ...header, createdMs: 1 });
      },
      *registerSteps(writer) {
        yield writer;
      },
      onDurable: () => undefined,
    },
    VALUE_LOG_FILE_BYTES_MAX,
  );
}

describe('ActiveValueLog', () => {
  it('is full from its size on, where the largest batch that began before still has pointers', () => {
    const log = activeValueLog();
    expect(log.isFull).toBe(false);
    const writer = log.start();
    runBlocking(log.registerSteps(writer));
    writer.bytes = VALUE_LOG_FILE_BYTES_MAX - 1;
    log.maybeRotate();
    expect([log.isFull, log.writer === writer]).toEqual([false, true]);
    expect(writer.bytes + BATCH_BYTES_MAX).toBeLessThan(4 * GIB);
    writer.bytes++;
    expect(log.isFull).toBe(true);
    log.maybeRotate();
    expect(log.writer).not.toBe(writer);
  });
});
