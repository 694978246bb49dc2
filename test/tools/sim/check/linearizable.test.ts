import { describe, expect, it } from 'vitest';
import { Prng } from '../../../../src/base/prng.js';
import { checkLinearizable, type Operation } from '../../../../src/tools/sim/check/linearizable.js';
import { REGISTER, type RegisterCall, type Value, withoutIdle } from '../../../../src/tools/sim/check/register.js';
import { runDataDriven } from '../../../support/datadriven.js';

type RegisterOperation = Operation<RegisterCall>;

const valueOf = (text: string | undefined): Value => (text === '-' ? undefined : text);

function parseOperation(line: string): RegisterOperation {
  const [begin, end, kind, first, second, outcome] = line.split(' ');
  const call: RegisterCall =
    kind === 'get'
      ? { kind: 'get', found: valueOf(first) }
      : kind === 'set'
        ? { kind: 'set', value: valueOf(first) }
        : {
            kind: 'swap',
            expected: valueOf(first),
            value: valueOf(second),
            isDone: outcome === 'unknown' ? undefined : outcome === 'done',
          };
  return { begin: Number(begin), end: end === '-' ? undefined : Number(end), call };
}

/** Tries every order. */
function isLinearizable(operations: readonly RegisterOperation[], state: string): boolean {
  const known = operations.filter(({ end }) => end !== undefined);
  if (known.length === 0) return true;
  const limit = Math.min(...known.map(({ end }) => end as number));
  return operations.some((operation) => {
    if (operation.begin > limit) return false;
    const next = REGISTER.step(state, operation.call);
    const rest = operations.filter((other) => other !== operation);
    return next !== undefined && isLinearizable(rest, next);
  });
}

/** Calls of three clients on a row; answers are right, or drawn now and then. */
function randomHistory(random: Prng): RegisterOperation[] {
  const draw = (): Value => (random.chance(1, 4) ? undefined : 'abc'[random.below(3)]);
  const operations: RegisterOperation[] = [];
  const liesOneIn = random.chance(1, 2) ? 8 : 1000;
  let state: Value;
  let at = 0;
  while (operations.length < 7) {
    // Each call takes effect at `at`, and its interval extends before and after that.
    at += 4;
    const isLie = random.chance(1, liesOneIn);
    const kind = random.below(3);
    const value = draw();
    const expected = random.chance(1, 2) ? state : draw();
    const isUnknown = random.chance(1, 5);
    const hasHappened = !isUnknown || random.chance(1, 2);
    const isDone = expected === state;
    const call: RegisterCall =
      kind === 0
        ? { kind: 'get', found: isLie ? draw() : state }
        : kind === 1
          ? { kind: 'set', value }
          : { kind: 'swap', expected, value, isDone: isUnknown ? undefined : isDone !== isLie };
    if (hasHappened && (kind === 1 || (kind === 2 && isDone))) state = value;
    const id = operations.length / 100;
    operations.push({
      begin: at - random.below(12) + id,
      end: isUnknown ? undefined : at + 1 + random.below(12) + id,
      call,
    });
  }
  return operations;
}

describe('checkLinearizable', () => {
  it('gives the verdicts of the script', () => {
    const file = new URL('testdata/linearizable.txt', import.meta.url);
    runDataDriven(file, ({ input }) => {
      const operations = input.map(parseOperation);
      const verdict = checkLinearizable(withoutIdle(operations), REGISTER);
      if (verdict.kind !== 'not linearizable') return verdict.kind;
      const line = input[operations.indexOf(verdict.stuck)];
      return `${verdict.kind}: ${line}, state ${verdict.state}`;
    });
  });

  it('agrees with a trial of every order, also without the calls that cannot matter', () => {
    const random = new Prng(5);
    const counts = { true: 0, false: 0 };
    for (let run = 0; run < 4000; run++) {
      const operations = randomHistory(random);
      const expected = isLinearizable(operations, REGISTER.initial);
      counts[`${expected}`]++;
      const kind = expected ? 'linearizable' : 'not linearizable';
      const text = JSON.stringify(operations);
      expect(checkLinearizable(operations, REGISTER).kind, text).toBe(kind);
      expect(checkLinearizable(withoutIdle(operations), REGISTER).kind, text).toBe(kind);
    }
    expect(Math.min(counts.true, counts.false)).toBeGreaterThan(300);
  });

  it('decides a long history with many clients and unknown outcomes soon, and gives up when told to', () => {
    const operations: RegisterOperation[] = [];
    for (let i = 0; i < 3000; i++) {
      const begin = i * 10;
      const end = i % 9 === 0 ? undefined : begin + 85;
      const value = `${i}`;
      operations.push({ begin, end, call: { kind: 'set', value } });
      operations.push({ begin: begin + 1, end: begin + 9, call: { kind: 'get', found: value } });
    }
    expect(checkLinearizable(withoutIdle(operations), REGISTER, 100_000).kind).toBe('linearizable');
    expect(checkLinearizable(operations, REGISTER, 10).kind).toBe('undecided');
  });
});
