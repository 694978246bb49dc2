/**
 * Sends every command and subcommand as every kind of identity. The expectations use the command table, and not the
 * code that checks.
 */

import { expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import { CATEGORIES, categoriesOf } from '../../../src/redis/acl/categories.js';
import { commandTable } from '../../../src/redis/all-commands.js';
import type { CommandSpec } from '../../../src/redis/command.js';
import { DATA_COMMANDS } from '../../../src/redis/commands/data-commands.js';
import { keyArguments } from '../../../src/redis/key-positions.js';
import { randomCommand } from '../commands/random-command.js';
import { request } from '../gateway-fixture.js';
import type { Peer } from '../push/peers.js';
import { withUsers } from './acl-fixture.js';

interface Sample {
  readonly id: string;
  readonly command: CommandSpec;
  /** The call, with K in place of each key, channel and other argument. */
  readonly line: string;
  readonly hasKeys: boolean;
}

/** The arguments of the commands whose keys depend on other arguments. */
const FORMS: readonly (readonly [RegExp, string])[] = [
  [/^(eval|fcall)/, 'K 1 K'],
  [/^z(union|inter|diff)store$/, 'K 1 K'],
  [/^(z(union|inter|diff)|[sz]intercard)$/, '1 K'],
  [/^[lz]mpop$/, '1 K K'],
  [/^b[lz]mpop$/, '0 1 K K'],
  [/^xread$/, 'STREAMS K 0'],
  [/^xreadgroup$/, 'GROUP g c STREAMS K >'],
  [/^sort$/, 'K STORE K'],
  [/^georadius(bymember)?$/, 'K 1 1 1 m STORE K'],
  [/^bitfield$/, 'K SET u8 0 1'],
];

const SAMPLES = commandTable(DATA_COMMANDS).entries.flatMap(({ command }): Sample[] => {
  const { name, subcommands, arity } = command;
  const listed = Object.entries(subcommands ?? {}).map(([sub, [count]]) => ({
    words: [name, sub.toLowerCase()],
    count,
  }));
  // MODULE has no table of subcommands.
  const calls = name === 'module' ? [{ words: [name, 'list'], count: 2 }] : listed;
  return (calls.length > 0 ? calls : [{ words: [name], count: arity }]).map(({ words, count }) => {
    const form = FORMS.find(([names]) => names.test(name))?.[1];
    const rest = form?.split(' ') ?? Array<string>(Math.abs(count) - words.length).fill('K');
    const args = [...words, ...rest];
    const hasKeys =
      command.group !== 'pubsub' &&
      keyArguments(
        command,
        args.map((arg) => Buffer.from(arg)),
      ).length > 0;
    return { id: words.join('|'), command, line: args.join(' '), hasKeys };
  });
});

const isIn = (category: string, { id }: Sample): boolean => categoriesOf(id).includes(category);
const isAmong = (ids: string, { id }: Sample): boolean => ids.split(' ').includes(id);
const needsNoLogin = (sample: Sample): boolean => isAmong('auth hello quit reset', sample);
const hasChannels = (sample: Sample): boolean => isAmong('publish spublish subscribe psubscribe ssubscribe', sample);
const writesKeys = ({ command, hasKeys }: Sample): boolean =>
  hasKeys && (command.flags.includes('write') || /^(eval|evalsha|fcall)$/.test(command.name));
const readsAll = (sample: Sample): boolean =>
  isAmong('keys scan randomkey dbsize function|dump function|list function|stats', sample);
const changesAll = (sample: Sample): boolean =>
  isAmong('flushall flushdb swapdb script|flush script|kill pubsub|channels pubsub|shardchannels', sample) ||
  /^function\|(load|delete|flush|restore|kill)$/.test(sample.id);
const isOrdinary = (sample: Sample): boolean =>
  !isIn('dangerous', sample) || isAmong('info role sort sort_ro restore', sample);
const isForPrefixes = (sample: Sample): boolean =>
  isOrdinary(sample) && !readsAll(sample) && !changesAll(sample) && !hasChannels(sample);

/** What each role allows. `isOwn` tells whether the keys of the call have the granted prefix. */
const ROLES: Readonly<Record<string, (sample: Sample, isOwn: boolean) => boolean>> = {
  nobody: () => false,
  watcher: (sample) =>
    (isIn('connection', sample) && !isIn('dangerous', sample)) ||
    isAmong('info role acl|whoami lastsave slowlog|len latency|histogram', sample),
  reader: (sample, isOwn) => isForPrefixes(sample) && !writesKeys(sample) && (isOwn || !sample.hasKeys),
  writer: (sample, isOwn) => isForPrefixes(sample) && (isOwn || !sample.hasKeys),
  'reader-of-all': (sample) => readsAll(sample) || (isForPrefixes(sample) && !writesKeys(sample)),
  'writer-of-all': (sample) => isOrdinary(sample) || readsAll(sample) || changesAll(sample),
  boss: () => true,
};

/** Returns the ids of the calls that are not refused with `code`. A call is only queued, so it has no effect. */
async function allowedIds(connect: () => Promise<Peer>, key: string, code = 'NOPERM'): Promise<string[]> {
  const allowed: string[] = [];
  let peer = await connect();
  for (const { id, line } of SAMPLES) {
    if (!(await peer.ask(line.replaceAll('K', key))).includes(code)) allowed.push(id);
    if (/^(exec|discard|quit|reset)$/.test(id)) peer = await connect();
  }
  return allowed;
}

const idsWhere = (isAllowed: (sample: Sample) => boolean): string[] =>
  SAMPLES.filter((sample) => needsNoLogin(sample) || isAllowed(sample)).map(({ id }) => id);

it('every command and subcommand has categories, which agree with its flags', () => {
  for (const sample of SAMPLES) {
    const { id, command } = sample;
    expect(isIn('fast', sample) !== isIn('slow', sample), id).toBe(true);
    if (command.flags.includes('write') && !id.endsWith('|help')) expect(isIn('write', sample), id).toBe(true);
    const isQuery = /^(acl\|(cat|genpass|whoami)|sentinel\|(?!failover).*|.*\|help)$/.test(id);
    if (command.flags.includes('admin') && !isQuery) expect(isIn('dangerous', sample), id).toBe(true);
    if (command.findKeys !== undefined && command.group !== 'pubsub') expect(sample.hasKeys, id).toBe(true);
  }
});

it('a client that has not logged in can only log in or leave', async () => {
  const { peers } = await withUsers({ boss: { roles: ['admin'] } }, { password: 'secret' });
  const allowed = await allowedIds(() => Promise.resolve(peers.connect()), 'a:1', 'NOAUTH');
  // HELLO answers NOAUTH itself.
  expect(allowed).toEqual(idsWhere(() => false).filter((id) => id !== 'hello'));
});

it('roles and categories allow what their tables say, and nothing else', async () => {
  const { peers, root, as } = await withUsers({
    nobody: {},
    watcher: { roles: ['monitor'] },
    reader: { read: ['a:'] },
    writer: { write: ['a:'] },
    'reader-of-all': { read: [''] },
    'writer-of-all': { write: [''] },
    boss: { roles: ['admin'] },
  });
  // The test opens the transaction itself, because not every user may call MULTI.
  const queueing = (login: () => Promise<Peer>) => async (): Promise<Peer> => {
    const peer = await login();
    [...peers.gateway.clients.values()].at(-1)!.transaction.isOpen = true;
    return peer;
  };
  for (const [user, isAllowed] of Object.entries(ROLES)) {
    for (const key of ['a:1', 'b:1']) {
      const allowed = await allowedIds(
        queueing(() => as(user)),
        key,
      );
      expect(allowed, `${user} on ${key}`).toEqual(idsWhere((sample) => isAllowed(sample, key === 'a:1')));
    }
  }
  for (const category of CATEGORIES.keys()) {
    await root.ask(`ACL SETUSER member reset on nopass ~* &* +@${category}`);
    const allowed = await allowedIds(
      queueing(() => peers.after('AUTH member any')),
      'a:1',
    );
    expect(allowed, category).toEqual(idsWhere((sample) => isIn(category, sample)));
  }
});

it('no command changes a key that its user may not write', async () => {
  const { peers, root } = await withUsers();
  await root.ask(
    'ACL SETUSER app on nopass +@all -@dangerous +sort +restore %R~* ~a',
    'HELLO 3',
    'CLIENT TRACKING ON BCAST NOLOOP',
  );
  const app = await peers.after('AUTH app any');
  const random = new Prng(37);
  const changed = new Set<string>();
  for (let i = 0; i < 800; i++) {
    const peer = i % 2 === 0 ? root : app;
    // A transaction keeps the command from blocking.
    peer.socket.send(Buffer.concat([request('MULTI'), request(...randomCommand(random)), request('EXEC')]));
    await peer.read(3);
    root.send('ECHO end');
    for (let reply = await root.read(); reply !== 'end'; reply = await root.read()) {
      if (peer === app) changed.add(reply);
    }
  }
  expect([...changed]).toEqual(['>[invalidate [a]]']);
});
