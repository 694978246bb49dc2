/**
 * The subcommands of FUNCTION. They are data commands, so they take part in transactions, and the importer can replay
 * them.
 */

import { helpSubcommand, type Subcommands, word } from '../../arguments/arguments.js';
import { arg, isWord } from '../../arguments/data-arguments.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import { shown, tooManyArguments } from '../../protocol/error-text.js';
import { matchesGlob } from '../../protocol/glob-pattern.js';
import { OK, RedisError, type Reply, ReplyMap, ReplySet, SimpleString } from '../../protocol/reply.js';
import { dumpLibraries, librariesInDump } from '../../rdb/function-payload.js';
import { changeLibraries, readCatalog, readCode, readCounts, type StoredLibrary } from './library-rows.js';
import {
  type FunctionInfo,
  type LibraryCode,
  type LibraryCounts,
  type LoadedLibrary,
  nameOf,
  parseLibrary,
} from './library.js';

const SHOWN_BYTES_MAX = 128;

/** What the subcommands need from an interpreter. */
export interface LibraryLoader {
  readonly sha1: (bytes: Uint8Array) => string;
  /** Runs the top level of each library. `args` identifies the call. @throws RedisError if a library does not load */
  loadLibraries(keyspace: Keyspace, args: readonly Buffer[], libraries: readonly LibraryCode[]): LoadedLibrary[];
  /** Frees the compiled form of a library, or of all libraries if `name` is undefined. */
  forgetLibrary(name: string | undefined): void;
}

type Handler = (loader: LibraryLoader, keyspace: Keyspace, args: readonly Buffer[]) => Reply;

const load: Handler = (loader, keyspace, args) => {
  const options = args.slice(2, -1);
  const unknown = options.find((option) => !isWord(option, 'replace'));
  if (unknown !== undefined) {
    throw new RedisError(`ERR Unknown option given: ${shown(unknown, SHOWN_BYTES_MAX)}`);
  }
  const code = parseLibrary(arg(args, args.length - 1), loader.sha1);
  const catalog = readCatalog(keyspace);
  if (options.length === 0 && catalog.some(({ name }) => name === code.name)) {
    throw new RedisError(`ERR Library '${code.name}' already exists`);
  }
  const added = loader.loadLibraries(keyspace, args, [code]);
  changeLibraries(keyspace, catalog, (name) => name === code.name, added);
  return code.name;
};

const remove: Handler = (loader, keyspace, args) => {
  const given = nameOf(arg(args, 2));
  const catalog = readCatalog(keyspace);
  if (!catalog.some(({ name }) => name === given)) throw new RedisError('ERR Library not found');
  changeLibraries(keyspace, catalog, (name) => name === given, []);
  loader.forgetLibrary(given);
  return OK;
};

const flush: Handler = (loader, keyspace, args) => {
  if (args.length > 3) throw tooManyArguments('FUNCTION', args);
  if (args.length === 3 && !['SYNC', 'ASYNC'].includes(word(args[2]))) {
    throw new RedisError('ERR FUNCTION FLUSH only supports SYNC|ASYNC option');
  }
  changeLibraries(keyspace, readCatalog(keyspace), () => true, []);
  loader.forgetLibrary(undefined);
  return OK;
};

const dump: Handler = (_loader, keyspace) => {
  const names = readCatalog(keyspace).map(({ name }) => name);
  return dumpLibraries(readCode(keyspace, names));
};

const restore: Handler = (loader, keyspace, args) => {
  if (args.length > 4) throw tooManyArguments('FUNCTION', args);
  const policy = args.length === 4 ? word(args[3]) : 'APPEND';
  if (!['APPEND', 'REPLACE', 'FLUSH'].includes(policy)) {
    throw new RedisError('ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.');
  }
  const codes = librariesInDump(arg(args, 2)).map((text) => parseLibrary(text, loader.sha1));
  const names = new Set(codes.map(({ name }) => name));
  const isRemoved = (name: string): boolean => policy === 'FLUSH' || (policy === 'REPLACE' && names.has(name));
  const catalog = readCatalog(keyspace);
  changeLibraries(keyspace, catalog, isRemoved, loader.loadLibraries(keyspace, args, codes));
  return OK;
};

const list: Handler = (_loader, keyspace, args) => {
  let hasCode = false;
  let pattern: Buffer | undefined;
  for (let i = 2; i < args.length; i++) {
    const option = arg(args, i);
    if (!hasCode && isWord(option, 'withcode')) {
      hasCode = true;
    } else if (pattern !== undefined || !isWord(option, 'libraryname')) {
      throw new RedisError(`ERR Unknown argument ${shown(option, SHOWN_BYTES_MAX)}`);
    } else if (++i < args.length) {
      pattern = lowerCase(arg(args, i));
    } else {
      throw new RedisError('ERR library name argument was not given');
    }
  }
  const libraries = readCatalog(keyspace).filter(
    ({ name }) => pattern === undefined || matchesGlob(pattern, Buffer.from(name.toLowerCase())),
  );
  const texts = readCode(keyspace, hasCode ? libraries.map(({ name }) => name) : []);
  return libraries.map((library, i) => libraryReply(library, texts[i]));
};

function lowerCase(bytes: Buffer): Buffer {
  return Buffer.from(bytes.map((byte) => (byte >= 0x41 && byte <= 0x5a ? byte + 0x20 : byte)));
}

function libraryReply({ name, functions }: StoredLibrary, text: Uint8Array | undefined): Reply {
  return new ReplyMap([
    ['library_name', name],
    ['engine', 'LUA'],
    ['functions', functions.map(functionReply)],
    ...(text === undefined ? [] : [['library_code', text] as const]),
  ]);
}

function functionReply({ name, description, flags }: FunctionInfo): Reply {
  return new ReplyMap([
    ['name', name],
    ['description', description === undefined ? null : Buffer.from(description, 'latin1')],
    ['flags', new ReplySet(flags.map((flag) => new SimpleString(flag)))],
  ]);
}

/** The reply of FUNCTION STATS. */
export function statsReply(running: Reply, { libraries, functions }: LibraryCounts): Reply {
  const counts = new ReplyMap([
    ['libraries_count', libraries],
    ['functions_count', functions],
  ]);
  return new ReplyMap([
    ['running_script', running],
    ['engines', new ReplyMap([['LUA', counts]])],
  ]);
}

export const FUNCTION_SUBCOMMANDS: Subcommands<Handler> = {
  LOAD: [-3, load],
  DELETE: [3, remove],
  FLUSH: [-2, flush],
  DUMP: [2, dump],
  RESTORE: [-3, restore],
  LIST: [-2, list],
  // While a function is paused, busy-reply.ts answers these two.
  STATS: [2, (_loader, keyspace) => statsReply(null, readCounts(keyspace))],
  KILL: [2, () => new RedisError('NOTBUSY No scripts in execution right now.')],
  HELP: helpSubcommand('FUNCTION', [
    'LOAD [REPLACE] <code> -- Store a library. Its first line is "#!lua name=<library>".',
    'DELETE <library> -- Delete a library and its functions.',
    'LIST [LIBRARYNAME <pattern>] [WITHCODE] -- Describe the libraries and their functions.',
    'STATS -- Return the running function, and the numbers of libraries and functions.',
    'KILL -- End the function that is running, and undo its writes.',
    'FLUSH [ASYNC|SYNC] -- Delete all libraries.',
    'DUMP -- Serialize all libraries.',
    'RESTORE <payload> [FLUSH|APPEND|REPLACE] -- Load the libraries of a DUMP. The default is APPEND.',
  ]),
};
