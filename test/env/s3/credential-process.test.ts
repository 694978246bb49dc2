/** The program that prints S3 credentials. Node itself is that program. */

import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { expect, it } from 'vitest';
import { launchOf, splitCommand } from '../../../src/env/platform/shells.js';
import { processProvider } from '../../../src/env/s3/credential-process.js';

const fetchFrom = (words: string[], signal = new AbortController().signal): Promise<unknown> =>
  processProvider(words).fetch(false, signal);
const node = (script: string): string[] => [process.execPath, '-e', script];

it('passes the arguments as they are, and reads the fields', async () => {
  const script = `console.log(JSON.stringify({ Version: 1, AccessKeyId: 'a', SecretAccessKey: process.argv[1], SessionToken: 't', Expiration: '2030-01-01T00:00:00Z' }))`;
  expect(await fetchFrom([...node(script), '$HOME; %PATH% | x'])).toEqual({
    accessKeyId: 'a',
    secretAccessKey: '$HOME; %PATH% | x',
    sessionToken: 't',
    expiration: '2030-01-01T00:00:00Z',
  });
});

it.each([
  ['printed no valid JSON', node('console.log("hunter2")')],
  ['printed JSON without "Version": 1', node('console.log("null")')],
  ['exited with status 3', node('process.exit(3)')],
  ['printed more than 64 KiB', node('setInterval(() => console.log("x".repeat(9999)))')],
  ['cannot be started (ENOENT)', ['./no-such-program']],
])('reports a program that %s', async (message, words) => {
  await expect(fetchFrom(words)).rejects.toMatchObject({ message });
});

it.each([
  ['/opt/bin/get-keys.sh', 'the credential program get-keys.sh'],
  ['get-keys --token a/hunter2', 'the credential program'],
  ['--token=a/hunter2', 'the credential program'],
])('shows no more of %s than the name of a program', (word, name) => {
  expect(processProvider([word, 'hunter2']).name).toBe(name);
});

it('kills a program that hangs', async () => {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const controller = new AbortController();
  const script = `require('node:net').connect(${port}, '127.0.0.1')`;
  const failure = fetchFrom(node(script), controller.signal).catch((error: unknown) => error);
  const [socket] = (await once(server, 'connection')) as [Socket];
  controller.abort();
  await new Promise((resolve) => socket.on('error', resolve).on('close', resolve).resume());
  server.close();
  expect(await failure).toBeInstanceOf(Error);
});

it('splits a command without expanding anything', () => {
  expect(splitCommand(` a  "b c"d '$e "f' "" ;`, false)).toEqual(['a', 'b cd', '$e "f', '', ';']);
  expect(splitCommand(`"C:\\a b\\c.exe" O'Neil`, true)).toEqual(['C:\\a b\\c.exe', "O'Neil"]);
  expect(splitCommand('a "b', false)).toBeUndefined();
});

it('quotes the command of a batch file for cmd.exe, and refuses what quotes cannot protect', () => {
  expect(launchOf(['C:\\a b\\c.CMD', '--x', 'd&e'], true)?.args.at(-1)).toBe('""C:\\a b\\c.CMD" --x "d&e""');
  expect(launchOf(['c.bat', '%PATH%'], true)).toBeUndefined();
  expect(launchOf(['c.exe', '%PATH%'], true)).toEqual({
    file: 'c.exe',
    args: ['%PATH%'],
    isVerbatim: false,
  });
});
