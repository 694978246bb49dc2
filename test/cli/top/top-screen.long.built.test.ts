/** The full screen of nokv top, on a pseudo-terminal that `script` of util-linux provides. */

import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { describe, expect, it, onTestFinished } from 'vitest';
import { startMetricsServer } from '../../../src/env/metrics/metrics-server.js';
import { cleanEnv, RUN_JS } from '../../commands/support/spawn.js';
import { freePort } from '../../support/ports.js';
import { hasLinux, hasProgram } from '../../support/requires.js';

const ENTER = '\x1b[?1049h\x1b[?25l\x1b[?7l';
const LEAVE = '\x1b[?7h\x1b[?25h\x1b[?1049l';
const HOME = '\x1b[H';
const CLEAR_LINE = '\x1b[2K';
const LONG_WAIT = { timeout: 30_000 };

const SESSION = `ulimit -c 0; stty cols 100 rows 30; before=$(stty -g)
  sh -c 'echo "$$ $(tty)"; exec "$NODE" "$RUN_JS" top --expvar "$ADDRESS" -i "$INTERVAL"'
  echo "status $?"; [ "$(stty -g)" = "$before" ] && echo 'modes restored'`;

function startTop(ADDRESS: string, INTERVAL: string) {
  const variables = { NODE: process.execPath, RUN_JS, ADDRESS, INTERVAL };
  const env = cleanEnv({ ...variables, SHELL: '/bin/sh', TERM: 'xterm' });
  const child = spawn('script', ['-qc', SESSION, '/dev/null'], { env });
  onTestFinished(() => void child.kill('SIGKILL'));
  const closed = once(child, 'close');
  let output = '';
  child.stdout.setEncoding('utf8').on('data', (text: string) => (output += text));
  return {
    type: (keys: string) => child.stdin.write(keys),
    kill: (signal: string) => process.kill(Number.parseInt(output), signal),
    stty: (...args: string[]) => execFileSync('stty', ['-F', output.split(/\s/)[1] ?? '', ...args]),
    /** What was drawn last. */
    screen: () => (output.split(HOME).at(-1) ?? '').replaceAll(CLEAR_LINE, '').replaceAll('\r', ''),
    /** Checks that the terminal is restored. Returns what was printed after that. */
    ended: async (): Promise<string> => {
      await closed;
      const [drawn, after = ''] = output.split(LEAVE);
      expect(drawn).toContain(ENTER);
      expect(after).toContain('modes restored');
      expect(after).not.toContain(HOME);
      return after;
    },
  };
}

async function startBoth(interval: string) {
  const server = await startMetricsServer({ stats: () => ({}) });
  onTestFinished(() => server.close());
  const top = startTop(server.url, interval);
  await expect.poll(top.screen, LONG_WAIT).toContain('q quits');
  return { server, top };
}

describe.runIf(hasLinux() && hasProgram('script'))('nokv top on a terminal', () => {
  it('draws samples, keeps running when the process is down, and ends with q', async () => {
    const { server, top } = await startBoth('100ms');
    await expect.poll(top.screen, LONG_WAIT).toMatch(/\n\d\d:\d\d:\d\d {2}ok\n.*reads\/s/is);
    top.type('x');
    await server.close();
    await expect.poll(top.screen, LONG_WAIT).toContain('DOWN');
    top.type('q');
    expect(await top.ended()).toContain('status 0');
  });

  it('follows a resize between two samples, and ends with Ctrl-C', async () => {
    const { top } = await startBoth('1h');
    await expect.poll(() => top.screen().split('\n'), LONG_WAIT).toHaveLength(30);
    top.stty('cols', '11', 'rows', '3');
    await expect.poll(top.screen, LONG_WAIT).toBe('nokv top  q\nwaiting for\n');
    top.type('\x03');
    expect(await top.ended()).toContain('status 0');
  });

  it.each([
    ['SIGINT', 0],
    ['SIGTERM', 0],
    ['SIGHUP', 129],
    ['SIGQUIT', 131],
  ])('restores the terminal at %s', async (signal, status) => {
    const { top } = await startBoth('1h');
    top.kill(signal);
    expect(await top.ended()).toContain(`status ${status}`);
  });

  it('restores the terminal before it prints an error', async () => {
    const top = startTop(`127.0.0.1:${await freePort()}`, '1s');
    expect(await top.ended()).toMatch(/Cannot.*status [1-9]/s);
  });
});
