/** `cjson.decode`. It takes what Redis takes (any bytes in strings, numbers as C reads them) and words errors alike. */

import { DECODE_DEPTH, DECODE_INVALID, settingOf } from './json-settings.js';
import type { Lua } from './lua.js';
import { StringBuilder } from './string-builder.js';

/** Tokens have the names that errors show. */
const PUNCTUATION: ReadonlyMap<string, string> = new Map([
  ['{', 'T_OBJ_BEGIN'],
  ['}', 'T_OBJ_END'],
  ['[', 'T_ARR_BEGIN'],
  [']', 'T_ARR_END'],
  [':', 'T_COLON'],
  [',', 'T_COMMA'],
  ['\0', 'T_END'],
  ['', 'T_END'],
]);
const SCALARS = ['T_STRING', 'T_NUMBER', 'T_BOOLEAN', 'T_NULL'];
const ESCAPES: Readonly<Record<string, string>> = {
  '"': '"',
  '\\': '\\',
  '/': '/',
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
};

const SPACE = /[ \t\n\r]*/y;
const WORD = /true|false|null/y;
const PLAIN_BYTES = /[^"\\\0]*/y;
const UNICODE_ESCAPE = /\\u(?:[dD][89abAB][\da-fA-F]{2}\\u[dD][c-fC-F][\da-fA-F]{2}|(?![dD][89a-fA-F])[\da-fA-F]{4})/y;
const C_NUMBER =
  /[-+]?(?:0x(?:[\da-f]+\.?[\da-f]*|\.[\da-f]+)(?:p[-+]?\d+)?|(?:\d+\.?\d*|\.\d+)(?:e[-+]?\d+)?|inf(?:inity)?|nan)/iy;
/** Matches the start of a number that is valid in C but not in JSON. */
const NOT_JSON_NUMBER = /\+|-?(?:0[x\d]|inf|nan)/iy;

/** Pushes the value of the JSON in argument 1. */
export function decodeJson(lua: Lua): void {
  new JsonDecoder(lua).decode();
}

class JsonDecoder {
  readonly #lua: Lua;
  readonly #text: string;
  /** The address of the same text in Lua's heap. */
  readonly #address: number;
  #at = 0;
  /** The name of the last token, or what is wrong with it, and its offset. */
  #token = '';
  #tokenAt = 0;

  constructor(lua: Lua) {
    this.#lua = lua;
    this.#text = lua.text(1);
    this.#address = lua.address(1);
  }

  decode(): void {
    if (this.#text.length >= 2 && this.#text.slice(0, 2).includes('\0')) {
      this.#lua.raise('JSON parser does not support UTF-16 or UTF-32');
    }
    this.#advance();
    this.#value(1);
    if (this.#advance() !== 'T_END') this.#expected('the end');
  }

  /** Completes the value that the last token begins. */
  #value(depth: number): void {
    if (SCALARS.includes(this.#token)) return;
    const lua = this.#lua;
    const isArray = this.#token === 'T_ARR_BEGIN';
    if (!isArray && this.#token !== 'T_OBJ_BEGIN') this.#expected('value');
    if (depth > settingOf(lua, DECODE_DEPTH) || !lua.hasRoom(4)) {
      lua.raise(`Found too many nested data structures (${depth}) at character ${this.#at}`);
    }
    lua.pushTable();
    const end = isArray ? 'T_ARR_END' : 'T_OBJ_END';
    if (this.#advance() === end) return;
    for (let position = 1; ; position++) {
      if (!isArray) this.#key();
      this.#value(depth + 1);
      if (isArray) lua.setItem(position);
      else lua.setPair();
      if (this.#advance() === end) return;
      if (this.#token !== 'T_COMMA') this.#expected(`comma or ${isArray ? 'array' : 'object'} end`);
      this.#advance();
    }
  }

  #key(): void {
    if (this.#token !== 'T_STRING') this.#expected('object key string');
    if (this.#advance() !== 'T_COLON') this.#expected('colon');
    this.#advance();
  }

  #expected(what: string): never {
    return this.#lua.raise(`Expected ${what} but found ${this.#token} at character ${this.#tokenAt + 1}`);
  }

  /** Reads a token. The value of a scalar is pushed. */
  #advance(): string {
    this.#lua.spend(10);
    if (this.#text.charCodeAt(this.#at) <= 0x20) this.#skip(SPACE);
    this.#tokenAt = this.#at;
    const first = this.#text.charAt(this.#at);
    const punctuation = PUNCTUATION.get(first);
    if (punctuation !== undefined) this.#at++;
    this.#token = punctuation ?? (first === '"' ? this.#string() : this.#literal(first));
    return this.#token;
  }

  #literal(first: string): string {
    const lua = this.#lua;
    if (!this.#skip(WORD)) return this.#number(first === '-' || (first >= '0' && first <= '9'));
    if (first === 'n') lua.c.lua_pushlightuserdata(lua.state, 0);
    else lua.pushBoolean(first === 't');
    return first === 'n' ? 'T_NULL' : 'T_BOOLEAN';
  }

  #number(beginsAsJson: boolean): string {
    const lua = this.#lua;
    const start = this.#at;
    const isTaken = this.#skip(NOT_JSON_NUMBER) ? settingOf(lua, DECODE_INVALID) === 1 : beginsAsJson;
    this.#at = start;
    if (!isTaken) return beginsAsJson ? 'invalid number' : 'invalid token';
    if (!this.#skip(C_NUMBER)) return 'invalid number';
    let value = Number(this.#text.slice(start, this.#at));
    if (Number.isNaN(value)) {
      // Lua reads the forms that JavaScript does not know.
      lua.pushSpan(this.#address + start, this.#at - start);
      value = lua.number(-1);
      lua.pop();
    }
    lua.pushNumber(value);
    return 'T_NUMBER';
  }

  #string(): string {
    let output: StringBuilder | undefined;
    this.#at++;
    for (;;) {
      const start = this.#at;
      this.#skip(PLAIN_BYTES);
      const stop = this.#text.charAt(this.#at);
      if (stop !== '"') output ??= new StringBuilder(this.#lua);
      if (output === undefined) this.#lua.pushSpan(this.#address + start, this.#at - start);
      else output.addSpan(this.#address + start, this.#at - start);
      if (output === undefined || stop === '"') break;
      const problem = stop === '\\' ? this.#escape(output) : 'unexpected end of string';
      if (problem === undefined) continue;
      this.#tokenAt = this.#at;
      return problem;
    }
    this.#at++;
    output?.push();
    return 'T_STRING';
  }

  /** Decodes an escape sequence. Returns an error text if it is invalid. */
  #escape(output: StringBuilder): string | undefined {
    const start = this.#at;
    const letter = this.#text.charAt(start + 1);
    const simple = ESCAPES[letter];
    if (simple !== undefined) {
      output.addText(simple);
      this.#at += 2;
      return undefined;
    }
    if (letter !== 'u') return 'invalid escape code';
    if (!this.#skip(UNICODE_ESCAPE)) return 'invalid unicode escape code';
    const character = JSON.parse(`"${this.#text.slice(start, this.#at)}"`) as string;
    output.addText(Buffer.from(character).toString('latin1'));
    return undefined;
  }

  #skip(pattern: RegExp): boolean {
    pattern.lastIndex = this.#at;
    if (!pattern.test(this.#text)) return false;
    this.#at = pattern.lastIndex;
    return true;
  }
}
