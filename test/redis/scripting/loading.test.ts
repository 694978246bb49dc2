/** When a gateway loads Lua. The time that this takes must not count against the TTLs that a script writes. */

import { expect, it, onTestFinished } from 'vitest';
import { SCRIPT_TOOLS } from '../../../src/env/script-tools.js';
import { patch } from '../../support/patch.js';
import { serve } from '../backend/embedded/backend-fixture.js';
import { Peers } from '../push/peers.js';

const LOAD_MS = 300;
const TAKE_LOCK = `EVAL return(redis.call('SET',KEYS[1],1,'PX',200)) 1 lock`;

/** Starts a gateway whose clocks advance by LOAD_MS when it loads Lua. */
async function start() {
  const { env, backend } = await serve();
  const seen = { loads: 0 };
  const { clock } = env;
  for (const name of ['nowMs', 'monotonicMs'] as const) {
    onTestFinished(patch(clock, name, (read) => () => read.call(clock) + seen.loads * LOAD_MS));
  }
  onTestFinished(patch(SCRIPT_TOOLS, 'luaBinary', (load) => () => (seen.loads++, load())));
  const peers = new Peers(env, backend, () => clock.nextTurn());
  return { clock, peers, seen, client: peers.connect() };
}

it.each([[[TAKE_LOCK]], [['MULTI', TAKE_LOCK, 'EXEC']]])(
  'starts the TTL of the first script after Lua is loaded: %s',
  async (commands) => {
    const { client, seen } = await start();
    await client.ask(...commands);
    expect([seen.loads, await client.ask('PTTL lock')]).toEqual([1, '200']);
  },
);

it('loads Lua in the background, and only once', async () => {
  const { clock, peers, client, seen } = await start();
  peers.gateway.loadLuaSoon();
  expect([await client.ask('PING'), seen.loads]).toEqual(['PONG', 0]);
  await clock.run(1000);
  expect(seen.loads).toBe(1);
  expect([await client.ask(TAKE_LOCK), seen.loads]).toEqual(['OK', 1]);
});

it('keeps serving if Lua cannot be loaded', async () => {
  const { clock, peers, client } = await start();
  onTestFinished(patch(SCRIPT_TOOLS, 'luaBinary', () => () => new Uint8Array(1)));
  peers.gateway.loadLuaSoon();
  await clock.run(1000);
  expect(await client.ask(TAKE_LOCK, 'PING')).toMatch(/^ERR .*, PONG$/);
});
