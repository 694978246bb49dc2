/**
 * Runs the complete test suite of abstract-level, which is written for tape. Each of its tests becomes one vitest test.
 */

import { isDeepStrictEqual } from 'node:util';
import suite from 'abstract-level/test/index.js';
import tape from 'tape';
import { describe, expect, it } from 'vitest';
import { ClusterLevel, type LevelOptions } from '../../../src/library/level/index.js';
import { startCluster, timesOf } from '../../support/simulated-cluster.js';
import { MemberLevel, SimLevel } from './sim-level.js';

/**
 * Lets Node confirm that two values are equal, because tape's comparison would take half of the time. tape still judges
 * all others.
 */
function speedUpComparisons(test: tape.Test): void {
  const compare = test.same.bind(test);
  test.same = (actual: unknown, expected: unknown, message?: string) =>
    isDeepStrictEqual(actual, expected) ? test.pass(message) : compare(actual, expected, message);
}

/** Runs one test with its subtests in a tape harness of its own, and returns the TAP report. */
function runWithTape(name: string, body: tape.TestCase): Promise<string> {
  const harness = tape.createHarness();
  let report = '';
  return new Promise((resolve) => {
    harness
      .createStream()
      .on('data', (text: string) => (report += text))
      .on('end', () => resolve(report));
    harness(name, (test) => {
      speedUpComparisons(test);
      return body(test) as unknown;
    });
  });
}

function expectPassed(report: string): void {
  expect(report, report).toMatch(/^# ok$/m);
  expect(report, report).not.toMatch(/^not ok /m);
}

/**
 * Adds a test to `names`. The suite ends by repeating itself on a sublevel, which would only test abstract-level's own
 * code again.
 */
function isRepetition(names: string[], name: string): boolean {
  return names.push(name) > 1 && names.includes(names[0] as string, 1);
}

let count = 0;

describe('abstract-level', () => {
  suite({
    test: (name, body) => {
      it(name, async () => expectPassed(await runWithTape(name, body)));
    },
    factory: (options?: LevelOptions<string, string>) => new SimLevel(`/db${count++}`, options),
  });
});

describe('abstract-level through a member', () => {
  const names: string[] = [];
  suite({
    test: (name, body) => {
      if (isRepetition(names, name)) return;
      it(name, async () => expectPassed(await runWithTape(name, body)));
    },
    factory: (options?: LevelOptions<string, string>) => new MemberLevel(`/db${count++}`, options),
  });
});

describe('abstract-level on a cluster', async () => {
  const times = timesOf(500);
  const world = await startCluster({ cuts: ['n'], stores: [1], times });
  const client = await world.connect();
  const names: string[] = [];
  suite({
    test: (name, body) => {
      if (isRepetition(names, name)) return;
      it(name, async () => {
        let report: string | undefined;
        void runWithTape(name, body).then((text) => (report = text));
        // tape needs turns of the real event loop, which it gets only between two runs of the world.
        while (report === undefined) await world.pass(20);
        expectPassed(report);
      });
    },
    factory: (options?: LevelOptions<string, string>) => new ClusterLevel(client.collection(`db${count++}`), options),
  });
});
