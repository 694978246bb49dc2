/** What the server says about itself, and how errors repeat the words of a client. */

import { expect, it } from 'vitest';
import { embedded } from './push/peers.js';

it.each([
  ['COMMAND LIST FILTERBY PATTERN config|*et', '[config|get config|set config|unset]'],
  ['COMMAND LIST', ' xinfo xinfo|'],
  ['COMMAND LIST FILTERBY ACLCAT scripting', 'script|kill'],
  ['LOLWUT', 'Redis ver. 7.4.7'],
])('%s has %s', async (command, part) => {
  const { client } = await embedded();
  expect(await client.ask(command)).toContain(part);
});

it.each(['ä', 'nope ä', 'CLIENT ä', 'CLIENT LIST TYPE ä', 'HELLO 3 ä', 'CONFIG SET ä 1', 'LATENCY GRAPH ä'])(
  'the error of %s repeats UTF-8 unchanged',
  async (command) => {
    const { client } = await embedded();
    expect(Buffer.from(await client.ask(command), 'latin1').toString()).toContain("'ä'");
  },
);

it('an error shows other bytes as replacement characters', async () => {
  const { client } = await embedded();
  client.socket.send(Buffer.from('*1\r\n$2\r\na\xff\r\n', 'latin1'));
  expect(Buffer.from(await client.read(), 'latin1').toString()).toContain("command 'a\ufffd'");
});
