/** Tests the output, completion and history of the shell, on a real directory and without a terminal. */

import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { completeLine } from '../../../src/cli/shell/completion.js';
import { ShellHistory, withoutSecrets } from '../../../src/cli/shell/history.js';
import { CommandStopped, promptForCommands, type PromptHost } from '../../../src/cli/shell/prompt.js';
import { runScript } from '../../../src/cli/shell/script.js';
import { openShellStore } from '../../../src/cli/shell/shell-store.js';
import { Shell, type ShellSettings } from '../../../src/cli/shell/shell.js';
import { wordsOf } from '../../../src/cli/shell/words.js';
import { Db } from '../../../src/engine/db.js';
import { HAS_SIGNALS } from '../../../src/env/platform/processes.js';
import { open } from '../../../src/index.js';
import { textIn } from '../../commands/support/stream-text.js';
import { temporaryDirectory } from '../../env/temp-directory.js';

const PLACE = {
  cluster: undefined,
  secret: undefined,
  'secret-file': undefined,
  'tls-ca': undefined,
  'tls-cert': undefined,
  'tls-key': undefined,
  columnFamily: 'default',
  isReadOnly: false,
  optionsFile: undefined,
  own: { createIfMissing: true },
} as const;

const SETTINGS: ShellSettings = {
  mode: 'lines',
  keyFormat: 'auto',
  valueFormat: 'auto',
  isTerminal: true,
  scanLimit: 3,
  isTimed: false,
};

async function opened(settings: Partial<ShellSettings> = {}) {
  const workdir = temporaryDirectory();
  const store = await openShellStore({ ...PLACE, workdir });
  onTestFinished(() => store.close());
  const printed: string[] = [];
  const sink = {
    line: (pieces: Iterable<string>) => Promise.resolve(printed.push([...pieces].join('')) > 0),
    note: (text: string) => {
      printed.push(`# ${text}`);
      return Promise.resolve();
    },
  };
  const shell = new Shell(store, sink, { ...SETTINGS, ...settings });
  const { signal } = new AbortController();
  const run = async (...lines: string[]): Promise<string[]> => {
    for (const line of lines) await shell.execute(line, signal);
    return printed.splice(0);
  };
  return { workdir, store, shell, run };
}

describe('the commands of the shell', () => {
  it('name the fields that a put drops, also in a transaction', async () => {
    const { run } = await opened();
    const note = (name: string) =>
      `# dropped the field "${name}"; nokv put --merge keeps the fields that you do not give`;
    expect(await run(`put k '{"a":1,"b":2}'`, `put k '{"a":2}'`)).toEqual([note('b')]);
    expect(await run('begin', `put k '{"a":3,"c":4}'`, `put k '{"a":5}'`, 'commit')).toEqual([note('c')]);
  });

  it('write, read, scan and count', async () => {
    const { run } = await opened();
    expect(await run('put a 1', `put b 'x y'`, `put "it's" -5`, 'put c 3', 'get b')).toEqual(['x y']);
    expect(await run(`get "it's" a`)).toEqual(["it's\t-5", 'a\t1']);
    expect(await run('scan')).toEqual(['a\t1', 'b\tx y', 'c\t3', '# the first 3 rows; --limit gives more']);
    expect(await run('scan --reverse --limit=2 --keys-only')).toEqual(["it's", 'c']);
    expect(await run('scan --from b --to d', 'count', 'count it')).toEqual(['b\tx y', 'c\t3', '4', '1']);
    expect(await run('del a b', 'count', '', '# no command')).toEqual(['2']);
  });

  it('print rows as tables and as JSON', async () => {
    const { run } = await opened();
    await run('put a 1', 'put bb 22');
    expect(await run('.mode table', 'scan')).toEqual(['KEY  VALUE', 'a    1', 'bb   22']);
    const [line = ''] = await run('.mode json', 'scan bb');
    expect(JSON.parse(line)).toMatchObject({ key_utf8: 'bb', value_utf8: '22' });
  });

  it('print no control bytes, and accept keys as they are printed', async () => {
    const { run } = await opened();
    await run('put \\x1b[2J\\0 v', 'put back\\\\slash w', 'put title 1');
    const keys = await run('scan --keys-only --limit 9');
    expect(keys).toEqual(['\\x1b[2J\\0', 'back\\\\slash', 'title']);
    expect(await run(`get ${keys[0]}`, `get ${keys[1]}`)).toEqual(['v', 'w']);
    await expect(run('get a\\b')).rejects.toThrow('invalid escape sequence');
  });

  it('commit transactions atomically, and refuse those with a conflict', async () => {
    const { run, shell, store } = await opened();
    await run('put a 1', 'begin', 'get a', 'put a 2', 'put b 2');
    expect(shell.isInTransaction).toBe(true);
    await store.put(new TextEncoder().encode('a'), new TextEncoder().encode('9'), 0);
    await expect(run('commit')).rejects.toMatchObject({ code: 'NOKV_CONFLICT' });
    expect(shell.isInTransaction).toBe(false);
    expect(await run('get a', 'count')).toEqual(['9', '1']);
    expect(await run('begin', 'put b 2', 'get b', 'commit', 'get b')).toEqual(['2', '2']);
    expect(await run('begin', 'del b', 'count', 'rollback', 'count')).toEqual(['1', '2']);
    await expect(run('commit')).rejects.toThrow('no transaction is open');
  });

  it.each([
    ['got a', 'There is no command "got"'],
    ['get', 'the command is get KEY...'],
    ['get nothing', 'There is no key nothing'],
    ['put a 1 --tll 3s', 'there is no option --tll'],
    ['put a 1 --ttl 0s', '--ttl is out of range'],
    [`put a 'x`, "a ' is not closed"],
    [`put -- a 'x`, "a ' is not closed"],
    [`scan --from 'x`, "a ' is not closed"],
    [`del 'user 1':cart`, 'continues after its closing'],
    [`del 'it''s'x`, 'continues after its closing'],
    ['scan --limit -1', '"-1" is not a number of rows'],
    ['.mode xml', '.mode takes one of table, lines, json'],
    ['constructor', 'There is no command "constructor"'],
  ])('say what is wrong with: %s', async (line, message) => {
    const { run } = await opened();
    await expect(run(line)).rejects.toThrow(message);
  });

  it('are read-only beside a writing process, see its writes, and say what to do', async () => {
    const workdir = temporaryDirectory();
    const db = await open(workdir);
    onTestFinished(() => db.close());
    await db.put('a', '1');
    const beside = await openShellStore({ ...PLACE, workdir });
    onTestFinished(() => beside.close());
    const a = new TextEncoder().encode('a');
    expect(beside.refusal?.reason).toContain('has the database open');
    await db.put('a', '2');
    expect(new TextDecoder().decode((await beside.get(a))?.value)).toBe('2');
    const reader = new Shell(beside, { line: () => Promise.resolve(true), note: () => Promise.resolve() }, SETTINGS);
    await expect(reader.execute('put a 3', new AbortController().signal)).rejects.toMatchObject({
      code: 'NOKV_READ_ONLY',
      hint: expect.stringContaining('Write through that process') as string,
    });
    await db.close();
    await reader.execute('put a 3', new AbortController().signal);
    expect(new TextDecoder().decode((await beside.get(a))?.value)).toBe('3');
  });

  it('hold the workdir only for a write or a transaction', async () => {
    const { workdir, store, run } = await opened();
    const putAsApplication = async (value: string): Promise<void> => {
      await store.release();
      await using db = await open(workdir);
      await db.put('a', value);
    };
    await putAsApplication('1');
    await run('put b 2', 'begin', 'put c 3');
    await expect(putAsApplication('2')).rejects.toMatchObject({ code: 'NOKV_LOCKED' });
    expect(store.isHolding).toBe(true);
    await run('commit');
    await putAsApplication('4');
    expect([store.isHolding, await run('scan')]).toEqual([false, ['a\t4', 'b\t2', 'c\t3']]);
  });
});

describe('completion in the shell', () => {
  it('completes commands, options, keywords and existing keys', async () => {
    const { run, store } = await opened();
    for (let i = 0; i < 200; i += 10) {
      await run(...Array.from({ length: 10 }, (_, j) => `put user:${100 + i + j}:name x`));
    }
    await run('put user:9 x', `put 'two words' x`, 'put zoo x');
    const complete = async (line: string): Promise<readonly string[]> =>
      (await completeLine(line, 'auto', (prefix) => store.candidates(prefix)))[0];
    expect(await complete('c')).toEqual(['count ', 'collections ', 'commit ']);
    expect(await complete('scan --k')).toEqual(['--keys-only ']);
    expect(await complete('.mode ')).toEqual(['table ', 'lines ', 'json ']);
    expect(await complete('get ')).toEqual(['two\\x20words', 'user:', 'zoo']);
    expect(await complete('get two\\x20w')).toEqual(['two\\x20words']);
    expect(await complete(`get 'tw`)).toEqual([`'two words`]);
    expect(await complete('put zoo ')).toEqual([]);
    // A truncated list still includes the last match, so that the common prefix of the list is correct.
    const many = await complete('get zoo user:');
    expect(many.length).toBe(41);
    expect([many[0], many.at(-1)]).toEqual(['user:100:', 'user:9']);
  });
});

describe('a script', () => {
  const { signal } = new AbortController();

  it('keeps the workdir between its writes, however long a line takes', async () => {
    const { workdir, store } = await opened();
    const refusals: unknown[] = [];
    const startApplication = async (): Promise<boolean> => {
      await open(workdir, { lockTimeoutMs: 500 }).then(
        (db) => onTestFinished(() => db.close()),
        (error: unknown) => refusals.push(error),
      );
      return true;
    };
    const shell = new Shell(store, { line: startApplication, note: async () => {} }, SETTINGS);
    await runScript(shell, ['put a 1', 'get a', 'put b 2'], '--exec', signal);
    expect(refusals).toMatchObject([{ code: 'NOKV_LOCKED' }]);
  });

  it('sees its own writes, and those that precede its input, without a refresh for each line', async () => {
    const workdir = temporaryDirectory();
    const db = await open(workdir, { multiProcess: true });
    onTestFinished(() => db.close());
    await db.put('a', '1');
    let inputs = 0;
    const store = await openShellStore({ ...PLACE, workdir, countInputs: () => inputs });
    onTestFinished(() => store.close());
    const a = new TextEncoder().encode('a');
    const get = async (): Promise<string> => new TextDecoder().decode((await store.get(a))?.value);
    const refresh = vi.spyOn(Db.prototype, 'refresh');
    onTestFinished(() => refresh.mockRestore());
    for (let i = 0; i < 1000; i++) await get();
    expect(refresh.mock.calls.length).toBeLessThan(500);
    for (let i = 0; i < 20; i++) {
      await db.put('a', `application ${i}`);
      inputs++;
      expect(await get()).toBe(`application ${i}`);
      await store.put(a, new TextEncoder().encode(`shell ${i}`), 0);
      expect(await get()).toBe(`shell ${i}`);
    }
  });
});

describe('the history of the shell', () => {
  it('is private to its owner, and omits values and lines that begin with a space', () => {
    const path = join(temporaryDirectory(), 'history');
    const history = new ShellHistory(path);
    for (const line of ['get a', `put token 's3 cret' --ttl 5m`, ' get hidden', '']) history.add(line);
    expect(readFileSync(path, 'utf8')).toBe('get a\nput token\n');
    // Windows has no permission bits.
    if (process.platform !== 'win32') expect(statSync(path).mode & 0o077).toBe(0);
    expect(new ShellHistory(path).read()).toEqual(['put token', 'get a']);
    writeFileSync(path, Array.from({ length: 3000 }, (_, i) => `get ${i}\n`).join(''));
    expect(history.read().length).toBe(1000);
    expect(readFileSync(path, 'utf8').split('\n').length).toBe(1001);
    expect(new ShellHistory(join(path, 'no', 'folder')).read()).toEqual([]);
  });

  it('removes the value in any position', () => {
    expect(withoutSecrets('put  "a b"   secret')).toBe('put  "a b"');
    expect(withoutSecrets('put a')).toBe('put a');
    expect(wordsOf(`a 'b c' "d""e" f'g`).map(({ text }) => text)).toEqual(['a', 'b c', 'd"e', "f'g"]);
  });
});

describe('the prompt', () => {
  function typed(execute: PromptHost['execute'], host: Partial<PromptHost> = {}) {
    const [input, output] = [new PassThrough(), new PassThrough()];
    const ended = promptForCommands(
      {
        execute,
        onIdle: () => Promise.resolve(),
        obstacleToSuspend: () => undefined,
        complete: () => Promise.resolve([[], ''] as const),
        prompt: () => '> ',
        history: new ShellHistory(''),
        input,
        output,
        ...host,
      },
      new AbortController().signal,
    );
    return { input, output, ended };
  }

  it('lets go of the database before it waits for the user', async () => {
    const events: string[] = [];
    const { input, ended } = typed((line) => Promise.resolve(events.push(line) > 0), {
      onIdle: () => Promise.resolve(void events.push('idle')),
    });
    input.write('put a 1\rput b 2\r\x04');
    await ended;
    expect(events).toEqual(['put a 1', 'put b 2', 'idle']);
  });

  it('is suspended by Ctrl-Z only while that blocks no other writer', async () => {
    const kill = vi.spyOn(process, 'kill').mockReturnValue(true);
    onTestFinished(() => kill.mockRestore());
    let obstacle: string | undefined = 'a transaction is open';
    const { input, output, ended } = typed(() => Promise.resolve(true), {
      obstacleToSuspend: () => obstacle,
    });
    input.write('\x1a');
    await new Promise(setImmediate);
    expect([textIn(output), kill.mock.calls]).toEqual([expect.stringContaining(obstacle), []]);
    obstacle = undefined;
    input.write('\x1a\x04');
    await ended;
    expect(kill.mock.calls).toEqual(HAS_SIGNALS ? [[process.pid, 'SIGTSTP']] : []);
  });

  it('runs commands in order, and ends at Ctrl-D or after the last command', async () => {
    const lines: string[] = [];
    const record = (line: string): Promise<boolean> => {
      lines.push(line);
      return Promise.resolve(line !== '.exit');
    };
    const first = typed(record);
    first.input.write('get a\rget b\r\x04');
    await first.ended;
    const second = typed(record);
    second.input.write('.exit\rget c\r');
    await second.ended;
    expect(lines).toEqual(['get a', 'get b', '.exit']);
  });

  it('interrupts the running command at Ctrl-C, and keeps running', async () => {
    const seen: unknown[] = [];
    const { input, ended } = typed((line, signal) => {
      if (line !== 'long') return Promise.resolve(seen.push(line) > 0);
      input.write('\x03');
      return new Promise((resolve) => {
        signal.addEventListener('abort', () => {
          seen.push(signal.reason);
          resolve(true);
          input.write('half\x03get a\r\x04');
        });
      });
    });
    input.write('long\r');
    await ended;
    expect(seen).toEqual([expect.any(CommandStopped), 'get a']);
  });
});
