import { PassThrough } from 'node:stream';
import { stripVTControlCharacters } from 'node:util';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { formatCount } from '../../../src/base/text/units.js';
import { Progress, startProgress } from '../../../src/cli/io/progress.js';
import { textIn } from '../../commands/support/stream-text.js';

interface Watched {
  progress: Progress;
  lines: () => string[];
  advance: (ms: number) => void;
}

async function watch(options: {
  /** The width of the terminal, or undefined if there is no terminal. */
  columns?: number;
  total?: number;
  isQuiet?: boolean;
  detail?: (done: number, elapsedMs: number) => string;
}): Promise<Watched> {
  let nowMs = 0;
  const { columns } = options;
  const terminal = columns === undefined ? {} : { isTTY: true, columns };
  const stream = Object.assign(new PassThrough(), terminal);
  const progress = await startProgress({
    label: 'Checking',
    format: formatCount,
    isQuiet: options.isQuiet ?? false,
    stream: stream as unknown as NodeJS.WriteStream,
    nowMs: () => nowMs,
    ...(options.total === undefined ? {} : { total: options.total }),
    ...(options.detail === undefined ? {} : { detail: options.detail }),
  });
  return {
    progress,
    lines: () => textIn(stream).split('\n').slice(0, -1),
    advance: (ms) => {
      nowMs += ms;
    },
  };
}

describe('Progress on a terminal', () => {
  function start(columns: number) {
    vi.useFakeTimers();
    vi.stubEnv('TERM', 'xterm');
    onTestFinished(() => void vi.useRealTimers().unstubAllEnvs());
    const stream = Object.assign(new PassThrough(), { isTTY: true, columns });
    const progress = new Progress({
      label: 'Backing up',
      format: formatCount,
      isQuiet: false,
      nowMs: () => Date.now(),
      stream: stream as unknown as NodeJS.WriteStream,
    });
    const written = (): string => textIn(stream);
    /** The text of the last redraw, without the spinner. */
    const line = () => stripVTControlCharacters(written()).split('\r').at(-1)?.slice(2);
    return { progress, stream, written, line };
  }

  it('shows the total that the work reports, and its clock runs between two reports', () => {
    const { progress, line } = start(80);
    progress.update(25, 100);
    vi.advanceTimersByTime(2000);
    expect(line()).toBe('Backing up: 25 of 100, 25%, 2.0 s, 6.0 s left');
    progress.stop();
    expect(vi.getTimerCount()).toBe(0);
  });

  it.each([
    [44, 'Backing up: 25, 25%, 2.0 s, 6.0 s left'],
    [14, 'Backing up'],
  ])('fits into %i columns', (columns, expected) => {
    const { progress, line } = start(columns);
    progress.update(25, 100);
    vi.advanceTimersByTime(2000);
    expect(line()).toBe(expected);
    progress.stop();
  });

  it('makes room for other output, and leaves an unfinished line alone', () => {
    const { progress, stream, written, line } = start(80);
    written();
    stream.write('Delete? ');
    vi.advanceTimersByTime(1000);
    expect(written()).toBe('\r\x1b[KDelete? ');
    stream.write('y\n');
    vi.advanceTimersByTime(1000);
    expect(line()).toBe('Backing up: 0, 2.0 s');
    progress.stop();
    expect(written()).toBe('\r\x1b[K');
  });
});

describe('Progress on a terminal without a width', () => {
  it('prints lines, because it cannot redraw there', async () => {
    const { progress, lines } = await watch({ total: 10, columns: 0 });
    progress.update(5);
    progress.stop();
    expect(lines()).toEqual(['Checking: 5 of 10, 50%, 0.00 ms left']);
  });
});

describe('Progress without a terminal', () => {
  it('prints one line for each tenth, with the remaining time', async () => {
    const { progress, lines, advance } = await watch({ total: 100 });
    for (let done = 0; done <= 100; done++) {
      progress.update(done);
      advance(100);
    }
    progress.stop();
    const printed = lines();
    expect(printed).toHaveLength(10);
    expect(printed[0]).toBe('Checking: 10 of 100, 10%, 9.0 s left');
    expect(printed[9]).toBe('Checking: 100 of 100, 100%, 0.00 ms left');
  });

  it('prints extra detail if it is given, and no remaining time for a source that grew', async () => {
    const detail = (done: number, elapsedMs: number): string => `${done}/${elapsedMs} ms`;
    const { progress, lines, advance } = await watch({ total: 10, detail });
    advance(100);
    progress.update(12);
    expect(lines()).toEqual(['Checking: 12 of 10, 120%, 12/100 ms, 0.00 ms left']);
  });

  it('prints one line for each 30 seconds when the end is unknown', async () => {
    const { progress, lines, advance } = await watch({});
    for (let i = 1; i <= 61; i++) {
      advance(1000);
      progress.update(i);
    }
    expect(lines()).toEqual(['Checking: 30, 30.0 s', 'Checking: 60, 1 m 0 s']);
  });

  it('prints nothing in quiet mode', async () => {
    const { progress, lines, advance } = await watch({ total: 10, isQuiet: true });
    for (let i = 0; i <= 10; i++) {
      advance(40_000);
      progress.update(i);
    }
    progress.stop();
    expect(lines()).toEqual([]);
  });
});
