/** The commands about replication and other servers, at a gateway on a workdir. */

import { expect, it } from 'vitest';
import { embedded } from '../push/peers.js';

it('is its own Sentinel and master, under the configured name', async () => {
  const { client } = await embedded({ sentinelName: 'jobs', announcedAddress: 'db.example:7000' });
  expect(await client.ask('SENTINEL get-master-addr-by-name jobs')).toBe('[db.example 7000]');
  expect(await client.ask('SENTINEL MASTERS')).toMatch(
    /^\[\[name jobs ip db.example port 7000 runid \w{40} flags master .* num-other-sentinels 0 /,
  );
  expect(await client.ask('SENTINEL SENTINELS jobs', 'SENTINEL REPLICAS jobs')).toBe('[], []');
  expect(await client.ask('SENTINEL FAILOVER jobs')).toMatch(/^NOGOODSLAVE/);
  expect(await client.ask('SENTINEL GET-MASTER-ADDR-BY-NAME x', 'SENTINEL MASTER x')).toBe(
    'nil, ERR No such master with that name',
  );
  expect(await client.ask('CONFIG SET nokv-sentinel-name a/b')).toMatch(/^ERR CONFIG SET failed/);
  expect(await client.ask('SENTINEL MONITOR x')).toMatch(/^ERR unknown subcommand/);
});

it('names no master to a client without the password, or without a TCP address', async () => {
  const { client } = await embedded({ password: 'secret' });
  expect(await client.ask('SENTINEL MASTERS', 'AUTH secret', 'SENTINEL MASTERS')).toMatch(
    /^NOAUTH .*, OK, ERR this gateway has no address/,
  );
});

it('has no replicas, and refuses the commands of Redis Cluster in the words of Redis', async () => {
  const { client } = await embedded();
  expect(await client.ask('SET k v', 'WAIT 1 0')).toBe('OK, 0');
  for (const command of ['READONLY', 'READWRITE', 'ASKING', 'CLUSTER SLOTS']) {
    expect(await client.ask(command)).toBe('ERR This instance has cluster support disabled');
  }
});
