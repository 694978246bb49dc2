/** The reply of a command as a Lua value, as a client with that protocol would have read it. */

import {
  BigNumber,
  BorrowedBytes,
  BulkArray,
  Double,
  NIL_ARRAY,
  OK,
  RedisError,
  type Reply,
  ReplyMap,
  ReplySet,
  SimpleString,
  VerbatimText,
} from '../protocol/reply.js';
import type { Protocol } from '../protocol/resp-writer.js';
import type { Lua } from './lua/lua.js';

type Resp3Reply = boolean | Double | BigNumber | VerbatimText | ReplyMap | ReplySet;

export function pushReply(lua: Lua, reply: Reply, protocol: Protocol): void {
  if (typeof reply === 'number' || typeof reply === 'bigint') {
    lua.pushNumber(Number(reply));
  } else if (reply instanceof Uint8Array) {
    lua.pushBytes(reply);
  } else if (reply instanceof BorrowedBytes) {
    lua.pushBytes(reply.bytes, reply.start, reply.length);
  } else if (reply instanceof BulkArray) {
    pushArray(lua, reply.toArray(), protocol);
  } else if (reply === null || reply === NIL_ARRAY) {
    if (protocol === 3) lua.pushNil();
    else lua.pushBoolean(false);
  } else if (typeof reply === 'string') {
    lua.pushUtf8(reply);
  } else if (isArray(reply)) {
    pushArray(lua, reply, protocol);
  } else if (reply === OK) {
    pushTagged(lua, 'ok', OK.text);
  } else if (!lua.hasRoom(6)) {
    lua.raise('stack overflow');
  } else {
    pushOther(lua, reply, protocol);
  }
}

/** Pushes `{[tag] = text}`. */
export function pushTagged(lua: Lua, tag: string, text: string): void {
  lua.pushTable();
  lua.pushText(tag);
  lua.pushText(text);
  lua.setPair();
}

function pushOther(lua: Lua, reply: Reply, protocol: Protocol): void {
  if (reply instanceof SimpleString) pushTagged(lua, 'ok', utf8(reply.text));
  else if (reply instanceof RedisError) pushTagged(lua, 'err', utf8(reply.text));
  else if (protocol === 3) pushResp3(lua, reply as Resp3Reply);
  else pushReply(lua, inResp2(reply as Resp3Reply), 2);
}

function isArray(reply: Reply): reply is readonly Reply[] {
  return Array.isArray(reply);
}

function utf8(text: string): string {
  return Buffer.from(text).toString('latin1');
}

function pushArray(lua: Lua, items: readonly Reply[], protocol: Protocol): void {
  if (!lua.hasRoom(6)) lua.raise('stack overflow');
  lua.pushTable(items.length);
  for (let i = 0; i < items.length; i++) {
    pushReply(lua, items[i] as Reply, protocol);
    lua.setItem(i + 1);
  }
}

function inResp2(reply: Resp3Reply): Reply {
  if (typeof reply === 'boolean') return Number(reply);
  if (reply instanceof Double) return reply.text;
  if (reply instanceof ReplyMap) return flattened(reply);
  if (reply instanceof ReplySet) return reply.members;
  return reply instanceof BigNumber ? reply.digits : reply.text;
}

/** Array.prototype.flat takes ten times as long. */
function flattened({ entries }: ReplyMap): Reply[] {
  const items: Reply[] = [];
  for (const [key, value] of entries) items.push(key, value);
  return items;
}

function pushResp3(lua: Lua, reply: Resp3Reply): void {
  if (typeof reply === 'boolean') {
    lua.pushBoolean(reply);
  } else if (reply instanceof BigNumber) {
    pushTagged(lua, 'big_number', reply.digits);
  } else if (reply instanceof ReplyMap) {
    pushPairs(lua, 'map', reply.entries);
  } else if (reply instanceof ReplySet) {
    pushPairs(
      lua,
      'set',
      reply.members.map((member) => [member, true]),
    );
  } else if (reply instanceof VerbatimText) {
    pushPairs(lua, 'verbatim_string', [
      ['string', reply.text],
      ['format', reply.format],
    ]);
  } else {
    lua.pushTable();
    lua.pushNumber(reply.value);
    lua.setField('double');
  }
}

function pushPairs(lua: Lua, tag: string, pairs: ReplyMap['entries']): void {
  lua.pushTable();
  lua.pushTable();
  for (const [key, value] of pairs) {
    pushReply(lua, key, 3);
    pushReply(lua, value, 3);
    lua.setPair();
  }
  lua.setField(tag);
}
