/**
 * Scales the repetitions of all tests. docs/internals/testing.md describes the variables.
 *
 *   TEST_DEPTH        `short` (the default), `full`, or a number N for N times the full volume
 *   TEST_SEED_OFFSET  is added to the seeds that the short depth does not have
 *   SEED              replaces the seeds of each test with this one
 */
const MAX_SCALE = 10_000;
/** Seeds have 32 bits, and the upper half leaves room for the seeds that follow an offset. */
const MAX_SEED_OFFSET = 2 ** 31;

type Variables = Readonly<Record<string, string | undefined>>;

function integerOf(variables: Variables, name: string, min: number, max: number, words = '') {
  const text = variables[name];
  if (text === undefined || text === '') return undefined;
  if (/^\d+$/.test(text) && Number(text) >= min && Number(text) <= max) return Number(text);
  throw new RangeError(`${name} must be ${words}an integer from ${min} to ${max}, not "${text}"`);
}

/** Returns the multiple of the full volume, or 0 for the short depth. */
function scaleOf(variables: Variables): number {
  if (variables['TEST_DEPTH'] === 'short') return 0;
  if (variables['TEST_DEPTH'] === 'full') return 1;
  return integerOf(variables, 'TEST_DEPTH', 1, MAX_SCALE, 'short, full or ') ?? 0;
}

export function depthOf(variables: Variables) {
  const scale = scaleOf(variables);
  const seedOffset = integerOf(variables, 'TEST_SEED_OFFSET', 0, MAX_SEED_OFFSET) ?? 0;
  const onlySeed = integerOf(variables, 'SEED', 0, 2 ** 32 - 1);
  const repetitions = (short: number, full: number) => (scale === 0 ? short : full * scale);
  return {
    /** True at the full depth and beyond. It selects what has no count, such as an older release. */
    IS_FULL: scale > 0,
    /** True if SEED is set. A single seed cannot satisfy a check of what all seeds together have covered. */
    IS_REPLAY: onlySeed !== undefined,
    /** Returns how often a test repeats a step. */
    repetitions,
    /** Returns N for a test that tries every Nth case. A depth of `full` times the full volume tries all cases. */
    stride: (short: number, full: number) => (scale === 0 ? short : Math.max(1, Math.floor(full / scale))),
    /** Scales a timeout that is enough for the full depth. Timers take at most 31 bits. */
    timeoutOf: (fullMs: number) => Math.min(fullMs * Math.max(1, scale), 2 ** 31 - 1),
    /** Returns the seeds of a random test. The first `short` of them count from 1 at every depth. */
    seeds: (short: number, full: number): number[] =>
      onlySeed === undefined
        ? Array.from({ length: repetitions(short, full) }, (_, i) => (i < short ? i + 1 : i + 1 + seedOffset))
        : [onlySeed],
    /** The seed of a test that draws all its repetitions from one generator, or the first of consecutive seeds. */
    SEED: onlySeed ?? (scale === 0 ? 1 : 1 + seedOffset),
  };
}

export const { IS_FULL, IS_REPLAY, SEED, repetitions, seeds, stride, timeoutOf } = depthOf(process.env);
