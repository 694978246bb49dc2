import { spawnSync } from 'node:child_process';
import { closeSync, openSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { openSource, readWhole } from '../../../src/cli/io/source.js';
import { suiteDirectory } from '../../env/temp-directory.js';
import { hasLinux } from '../../support/requires.js';

const base = suiteDirectory();

function pipe(name: string): string {
  const path = join(base, name);
  expect(spawnSync('mkfifo', [path]).status).toBe(0);
  return path;
}

/** Opens the pipe for both reading and writing, so that the open does not block. */
function openWriter(path: string): number {
  const writer = openSync(path, 'r+');
  onTestFinished(() => {
    try {
      closeSync(writer);
    } catch {
      // The test has already closed it.
    }
  });
  return writer;
}

describe.runIf(hasLinux('polling a named pipe'))('openSource of a named pipe', () => {
  const never = new AbortController().signal;

  it('returns its bytes until the last writer closes', async () => {
    const path = pipe('bytes');
    const source = await openSource('import', path, never);
    const writer = openWriter(path);
    writeSync(writer, 'one\n');
    const chunks: Uint8Array[] = [];
    for await (const chunk of source.chunks) {
      chunks.push(chunk);
      if (chunks.length === 1) writeSync(writer, 'two\n');
      else closeSync(writer);
    }
    await source.close();
    expect(Buffer.concat(chunks).toString()).toBe('one\ntwo\n');
    expect(source).toMatchObject({ name: path, bytes: undefined });
  });

  it.each(['there is no writer', 'a writer is silent'])('a signal ends the wait when %s', async (what) => {
    const path = pipe(what);
    if (what === 'a writer is silent') openWriter(path);
    const controller = new AbortController();
    const reading = readWhole('put', path, controller.signal, 100);
    setImmediate(() => controller.abort(new Error('stop')));
    await expect(reading).rejects.toMatchObject({ name: 'AbortError' });
  });
});
