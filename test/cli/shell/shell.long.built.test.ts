import { describe, expect, it } from 'vitest';
import { RedisProcess } from '../../commands/support/redis-process.js';
import { startSmallCluster } from '../../commands/support/small-cluster.js';
import { nokv, type Run } from '../../commands/support/spawn.js';
import { temporaryDirectory } from '../../env/temp-directory.js';

const cluster = await startSmallCluster();

const script = (input: string, ...args: string[]): Run => nokv(['shell', ...args], {}, { input });

describe('nokv shell', () => {
  it('runs a script, and stops at the first error with its line and status', () => {
    const place = ['--workdir', temporaryDirectory(), '--create'];
    const good = script('put a 1\n\n# twice\nput b 2\r\nscan\ncount', ...place);
    expect(good).toEqual({ status: 0, stdout: 'a\t1\nb\t2\n2\n', stderr: '' });
    const bad = script('get a\nget x\nput c 3\n', ...place);
    expect(bad).toMatchObject({ status: 3, stdout: '1\n' });
    expect(bad.stderr).toContain('line 2: There is no key x [NOKV_NOT_FOUND]');
    const open = script('begin\nput a 5\n', ...place);
    expect(open).toMatchObject({ status: 2, stdout: '' });
    expect(script('get a', ...place).stdout).toBe('1\n');
  });

  it('runs --exec, as JSON, too', () => {
    const place = ['--workdir', temporaryDirectory(), '--create'];
    const run = nokv(['shell', ...place, '-e', 'put a 1', '-e', 'get a']);
    expect(run).toEqual({ status: 0, stdout: '1\n', stderr: '' });
    const lines = nokv(['shell', ...place, '--json', '--exec', 'scan'])
      .stdout.trim()
      .split('\n');
    expect(lines.map((line) => JSON.parse(line) as object)).toEqual([
      expect.objectContaining({ key_utf8: 'a', value_utf8: '1' }),
      { end: true },
    ]);
    const wrong = nokv(['shell', ...place, '--exec', 'get b', '--json']);
    expect(wrong.status).toBe(3);
    expect(JSON.parse(wrong.stdout)).toMatchObject({ error: { code: 'NOKV_NOT_FOUND' } });
  });

  it('reads beside a running process, and says so', async () => {
    const workdir = temporaryDirectory();
    await RedisProcess.start(workdir);
    const run = nokv(['shell', '--workdir', workdir, '-e', 'count', '-e', 'put a 1']);
    expect(run).toMatchObject({ status: 1, stdout: '0\n' });
    expect(run.stderr).toMatch(/^only reading: pid \d+.* has the database open\n/);
    expect(run.stderr).toContain('--exec 2: Cannot put');
    expect(run.stderr).toContain('Write through that process');
  });

  it('reads and writes a cluster, with transactions', () => {
    const lines = 'put a 1\nbegin\nget a\nput b 2\nscan\ncommit\nscan --reverse\ncount b';
    const run = script(lines, '--cluster', cluster.address);
    expect(run).toEqual({ status: 0, stdout: '1\na\t1\nb\t2\nb\t2\na\t1\n1\n', stderr: '' });
  });
});
