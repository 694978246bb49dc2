/** The result of a script as a reply. No Lua code runs meanwhile: metatables are ignored. */

import {
  BigNumber,
  Double,
  RedisError,
  type Reply,
  ReplyMap,
  ReplySet,
  SimpleString,
  VerbatimText,
} from '../protocol/reply.js';
import type { Protocol } from '../protocol/resp-writer.js';
import { CopyBudget } from './copy-budget.js';
import { BOOLEAN, NIL, NUMBER, STRING, TABLE } from './lua/c-api.js';
import { beforeZero, type Lua } from './lua/lua.js';
import { toInt64 } from './lua/wide-integers.js';

const DEPTH_MAX = 1000;
const TOO_DEEP = new RedisError('ERR reached lua stack limit');
/** Longer status and error lines are cut. */
const LINE_BYTES_MAX = 1024 * 1024;
/** The cost of converting one value, in the unit of `Machine.spend`. */
const VALUE_FUEL = 20;

/** Pops the value on top. `protocol`: what the script has chosen with `redis.setresp`. */
export function popReply(lua: Lua, protocol: Protocol): Reply {
  return new Converter(lua, protocol).pop(0);
}

/** The string on top as the text of a status or an error. */
export function lineOf(lua: Lua): string {
  const start = lua.address(-1);
  const text = lua.heap.toString('utf8', start, start + Math.min(lua.length, LINE_BYTES_MAX));
  return beforeZero(text).replaceAll(/[\r\n]/g, ' ');
}

class Converter {
  readonly #lua: Lua;
  readonly #protocol: Protocol;
  readonly #budget: CopyBudget;

  constructor(lua: Lua, protocol: Protocol) {
    this.#lua = lua;
    this.#budget = new CopyBudget(lua.limits);
    this.#protocol = protocol;
  }

  pop(depth: number): Reply {
    const lua = this.#lua;
    const { top } = lua;
    // Tables that refer to each other many times give a reply far larger than the work of the script.
    lua.spend(VALUE_FUEL);
    const reply = this.#convert(depth);
    lua.setTop(top - 1);
    return reply;
  }

  /** Converts the value on top. Like the methods below, it may leave values on the stack. */
  #convert(depth: number): Reply {
    const lua = this.#lua;
    const type = lua.type(-1);
    if (type === STRING) return this.#bytes();
    this.#budget.take(0);
    if (type === NUMBER) {
      const value = lua.number(-1);
      return Math.abs(value) <= Number.MAX_SAFE_INTEGER ? Math.trunc(value) + 0 : toInt64(value);
    }
    if (type === BOOLEAN && this.#protocol === 3) return lua.boolean(-1);
    if (type === BOOLEAN) return lua.boolean(-1) ? 1 : null;
    if (type !== TABLE) return null;
    return depth < DEPTH_MAX && lua.hasRoom(6) ? this.#table(depth + 1) : TOO_DEEP;
  }

  #table(depth: number): Reply {
    if (this.#has('err', STRING)) return new RedisError(this.#line());
    if (this.#has('ok', STRING)) return new SimpleString(this.#line());
    if (this.#has('double', NUMBER)) return new Double(this.#lua.number(-1));
    if (this.#has('big_number', STRING)) return new BigNumber(this.#line());
    const verbatim = this.#has('verbatim_string', TABLE) ? this.#popVerbatim() : undefined;
    if (verbatim !== undefined) return verbatim;
    if (this.#has('map', TABLE)) return this.#map(depth);
    if (this.#has('set', TABLE)) return this.#set(depth);
    const items: Reply[] = [];
    while (this.#lua.getItem(items.length + 1) !== NIL) items.push(this.pop(depth));
    return items;
  }

  /** Pushes the field if it has this type. */
  #has(name: string, type: number): boolean {
    if (this.#lua.getField(name) === type) return true;
    this.#lua.pop();
    return false;
  }

  #popVerbatim(): VerbatimText | undefined {
    if (this.#has('format', STRING)) {
      const format = this.#line().slice(0, 3).padEnd(3);
      this.#lua.pop();
      if (this.#has('string', STRING)) return new VerbatimText(this.#bytes().toString(), format);
    }
    this.#lua.pop();
    return undefined;
  }

  #map(depth: number): ReplyMap {
    const entries: [Reply, Reply][] = [];
    this.#lua.pushNil();
    while (this.#lua.next()) {
      this.#lua.pushCopy(-2);
      entries.push([this.pop(depth), this.pop(depth)]);
    }
    return new ReplyMap(entries);
  }

  #set(depth: number): ReplySet {
    const members: Reply[] = [];
    for (this.#lua.pushNil(); this.#lua.next(); this.#lua.pop()) {
      this.#lua.pushCopy(-2);
      members.push(this.pop(depth));
    }
    return new ReplySet(members);
  }

  #bytes(): Buffer {
    const bytes = this.#lua.bytes(-1);
    this.#budget.take(bytes.length);
    return bytes;
  }

  #line(): string {
    const line = lineOf(this.#lua);
    this.#budget.take(this.#lua.length);
    return line;
  }
}
