/** A migrated database stays private: a second user tries the ports of its node. Only root can become that user. */

import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { suiteDirectory } from '../../env/temp-directory.js';
import { hasLinux, hasOptional } from '../../support/requires.js';
import { nokv } from '../support/in-thread.js';
import { nodesOf, playgroundAt, type PlaygroundNode } from '../support/playground.js';
import { outputOf } from '../support/spawn.js';

const NOBODY = 65_534;
/** The process changes its user itself, because that user may be unable to reach the program. */
const CLIENT = `
  const [uid, port, request] = process.argv.slice(1);
  process.setuid(Number(uid));
  const socket = require('net').connect(Number(port), '127.0.0.1', () => socket.write(request));
  socket.once('data', (bytes) => process.stdout.write(bytes, () => socket.destroy()));`;

const base = suiteDirectory();
const home = playgroundAt(join(base, 'home'));

function ask(uid: number, address: string | null, request: string): string {
  const args = ['-e', CLIENT, String(uid), address?.split(':').at(-1) ?? '', request];
  return spawnSync(process.execPath, args, { encoding: 'utf8' }).stdout;
}

it.runIf(hasLinux('/proc') && hasOptional('root', process.geteuid?.() === 0))(
  'refuses another user, also after a restart, until --let-everybody-in is given',
  () => {
    const workdir = join(base, 'data');
    const cluster = (...args: string[]) => nokv(['cluster', ...args, '--home', home]);
    outputOf(nokv(['put', 'a', 'private', '--create', '-w', workdir]));
    outputOf(nokv(['migrate', 'run', '-w', workdir, '--replicas', '1', '--detach', '--home', home]));
    const [{ address, redis, metrics }] = nodesOf(home) as [PlaygroundNode];
    const refusal = `serves only its own user (uid 0) and root, not uid ${NOBODY}`;
    expect(ask(0, redis, 'GET a\r\n')).toContain('private');
    expect(ask(NOBODY, redis, 'GET a\r\n')).toContain(refusal);
    expect(ask(NOBODY, metrics, 'GET /debug/vars HTTP/1.0\r\n\r\n')).toContain('403');
    expect(cluster('up', '--detach', '--let-everybody-in').stderr).toContain('runs without --let-everybody-in');

    outputOf(cluster('stop'));
    outputOf(cluster('start'));
    expect(ask(NOBODY, address, '')).toContain(refusal);

    outputOf(cluster('stop'));
    outputOf(cluster('up', '--detach', '--let-everybody-in'));
    expect(ask(NOBODY, redis, 'GET a\r\n')).toContain('private');
  },
);
