/** XGROUP: creates, changes and deletes consumer groups and their consumers. */

import { helpSubcommand, subcommand, type Subcommands } from '../../arguments/arguments.js';
import { arg, integerArg, isWord } from '../../arguments/data-arguments.js';
import type { KeyCommand } from '../../command.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import { OK, RedisError, type Reply } from '../../protocol/reply.js';
import { Stream } from '../../types/stream/stream.js';
import { boundOf, idOf } from './id-arguments.js';
import { badSubcommand } from './replies.js';
import { groupOfSubcommand, openStream, saveStream } from './stream-key.js';

const NO_STREAM = new RedisError(
  'ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM ' +
    'option to create an empty stream automatically.',
);
const NAME_TAKEN = new RedisError('BUSYGROUP Consumer Group name already exists');
const BAD_ENTRIES_READ = new RedisError('ERR value for ENTRIESREAD must be positive or -1');

interface Options {
  makesStream: boolean;
  entriesRead: bigint | undefined;
}

function optionsOf(args: readonly Buffer[], of: 'create' | 'setid'): Options {
  const options: Options = { makesStream: false, entriesRead: undefined };
  for (let i = 5; i < args.length; i++) {
    if (of === 'create' && isWord(arg(args, i), 'mkstream')) {
      options.makesStream = true;
      continue;
    }
    if (!isWord(arg(args, i), 'entriesread') || i + 1 === args.length) throw badSubcommand('XGROUP', args);
    const value = integerArg(args, ++i);
    if (value < -1) throw BAD_ENTRIES_READ;
    options.entriesRead = value === -1 ? undefined : BigInt(value);
  }
  return options;
}

function streamOf(keyspace: Keyspace, args: readonly Buffer[]): Stream {
  const stream = openStream(keyspace, arg(args, 2));
  if (stream === undefined) throw NO_STREAM;
  return stream;
}

function create(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const { makesStream, entriesRead } = optionsOf(args, 'create');
  const stream = makesStream ? new Stream(keyspace.openOrCreate(arg(args, 2), 'stream')) : streamOf(keyspace, args);
  if (args.length > 8) throw badSubcommand('XGROUP', args);
  const lastId = isWord(arg(args, 4), '$') ? stream.lastId : idOf(arg(args, 4));
  if (stream.groups.get(arg(args, 3)) !== undefined) throw NAME_TAKEN;
  stream.groups.create(arg(args, 3), lastId, entriesRead);
  saveStream(keyspace, arg(args, 2), stream, 'xgroup-create');
  return OK;
}

function setId(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const { entriesRead } = optionsOf(args, 'setid');
  const stream = streamOf(keyspace, args);
  const group = groupOfSubcommand(stream, args);
  if (args.length > 7) throw badSubcommand('XGROUP', args);
  group.lastId = isWord(arg(args, 4), '$') ? stream.lastId : boundOf(arg(args, 4));
  group.entriesRead = entriesRead;
  saveStream(keyspace, arg(args, 2), stream, 'xgroup-setid');
  return OK;
}

function destroy(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const stream = streamOf(keyspace, args);
  const group = stream.groups.get(arg(args, 3));
  if (group === undefined) return 0;
  stream.groups.delete(group);
  saveStream(keyspace, arg(args, 2), stream, 'xgroup-destroy');
  return 1;
}

function createConsumer(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const stream = streamOf(keyspace, args);
  const { consumers } = groupOfSubcommand(stream, args);
  if (consumers.get(arg(args, 4)) !== undefined) return 0;
  consumers.create(arg(args, 4), keyspace.nowMs);
  saveStream(keyspace, arg(args, 2), stream, 'xgroup-createconsumer');
  return 1;
}

function deleteConsumer(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const stream = streamOf(keyspace, args);
  const pendingCount = groupOfSubcommand(stream, args).deleteConsumer(arg(args, 4));
  if (pendingCount === undefined) return 0;
  saveStream(keyspace, arg(args, 2), stream, 'xgroup-delconsumer');
  return pendingCount;
}

export const XGROUP: Subcommands<KeyCommand['run']> = {
  CREATE: [-5, create],
  SETID: [-5, setId],
  DESTROY: [4, destroy],
  CREATECONSUMER: [5, createConsumer],
  DELCONSUMER: [5, deleteConsumer],
  HELP: helpSubcommand('XGROUP', [
    'CREATE <key> <group> <id|$> [MKSTREAM] [ENTRIESREAD <count>] -- Create a group. MKSTREAM creates a missing stream.',
    'CREATECONSUMER <key> <group> <consumer> -- Create a consumer.',
    'DELCONSUMER <key> <group> <consumer> -- Delete a consumer and its pending entries.',
    'DESTROY <key> <group> -- Delete a group.',
    'SETID <key> <group> <id|$> [ENTRIESREAD <count>] -- Set the last id that was delivered to the group.',
  ]),
};

export function xgroup(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  return subcommand('xgroup', XGROUP, args)(keyspace, args);
}
