/** Runs the complete test suite of abstract-level, which is written for tape. Each of its tests becomes one vitest test. */
import suite from 'abstract-level/test/index.js';
import tape from 'tape';
import { describe, expect, it } from 'vitest';
import type { LevelOptions } from '../../src/level/index.js';
import { SimLevel } from './sim-level.js';

/** Runs one test with its subtests in a tape harness of its own, and returns the TAP report. */
function runWithTape(name: string, body: tape.TestCase): Promise<string> {
  const harness = tape.createHarness();
  let report = '';
  return new Promise((resolve) => {
    harness
      .createStream()
      .on('data', (text: string) => (report += text))
      .on('end', () => resolve(report));
    harness(name, body);
  });
}

let count = 0;

describe('abstract-level', () => {
  suite({
    test: (name, body) => {
      it(name, async () => {
        const report = await runWithTape(name, body);
        expect(report, report).toMatch(/^# ok$/m);
        expect(report, report).not.toMatch(/^not ok /m);
      });
    },
    factory: (options?: LevelOptions<string, string>) => new SimLevel(`/db${count++}`, options),
  });
});
