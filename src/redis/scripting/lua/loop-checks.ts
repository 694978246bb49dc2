/**
 * Makes a WebAssembly module interruptible. Every loop gets a few instructions at its head: they count down a number in
 * memory, and call an imported function when it is below zero. That function may throw.
 *
 * Lua's own hook sees only Lua instructions. These checks also end a pattern match, a sort or the compiler.
 * Only instructions of WebAssembly 1.0 and sign extension are known; any other one is refused.
 */

import { assert } from '../../../base/assert.js';

/** The address of the counter, an int32. Emscripten leaves the first 1024 bytes of memory unused. */
export const FUEL_ADDRESS = 512;

const HEADER_BYTES = 8;
const CODE_SECTION = 10;

const BLOCK = 0x02;
const LOOP = 0x03;
const IF = 0x04;
const END = 0x0b;
const BR = 0x0c;
const BR_IF = 0x0d;
const BR_TABLE = 0x0e;
const CALL = 0x10;
const CALL_INDIRECT = 0x11;
const DROP = 0x1a;
const LOCAL_GET = 0x20;
const GLOBAL_SET = 0x24;
const I32_LOAD = 0x28;
const I32_STORE = 0x36;
const I64_STORE32 = 0x3e;
const MEMORY_SIZE = 0x3f;
const I32_CONST = 0x41;
const I64_CONST = 0x42;
const F32_CONST = 0x43;
const F64_CONST = 0x44;
const I32_EQZ = 0x45;
const I32_LT_S = 0x48;
const I32_SUB = 0x6b;
const I64_EXTEND32_S = 0xc4;
const NO_RESULT = 0x40;
const WITH_ONE_NUMBER = [BLOCK, LOOP, IF, BR, BR_IF, CALL];
/** unreachable, nop, else, end, return, drop, select. */
const WITHOUT_OPERANDS = [0x00, 0x01, 0x05, END, 0x0f, DROP, 0x1b];

class Reader {
  at = 0;

  constructor(readonly bytes: Uint8Array) {}

  get hasMore(): boolean {
    return this.at < this.bytes.length;
  }

  byte(): number {
    assert(this.hasMore, 'wasm: ends too early');
    return this.bytes[this.at++] as number;
  }

  /** LEB128. */
  number(): number {
    let value = 0;
    for (let weight = 1; ; weight *= 128) {
      const byte = this.byte();
      value += (byte & 127) * weight;
      if (byte < 128) return value;
    }
  }

  skipNumbers(count: number): void {
    for (let i = 0; i < count; i++) this.number();
  }

  take(length: number): Uint8Array {
    this.at += length;
    return this.bytes.subarray(this.at - length, this.at);
  }
}

/** `callee`: the index of a function with no parameter and one result, which is dropped. */
export function withLoopChecks(binary: Uint8Array, callee: number): Uint8Array {
  const reader = new Reader(binary);
  const parts = [reader.take(HEADER_BYTES)];
  while (reader.hasMore) {
    const id = reader.byte();
    const section = reader.take(reader.number());
    const content = id === CODE_SECTION ? checkedCode(section, checkOf(callee)) : section;
    parts.push(Uint8Array.of(id), leb128(content.length), content);
  }
  return Buffer.concat(parts);
}

function checkOf(callee: number): Uint8Array {
  const place = [2, ...leb128(FUEL_ADDRESS)];
  const load = [I32_CONST, 0, I32_LOAD, ...place];
  return Uint8Array.of(
    ...[I32_CONST, 0, ...load, I32_CONST, 1, I32_SUB, I32_STORE, ...place],
    ...[...load, I32_CONST, 0, I32_LT_S, IF, NO_RESULT, CALL, ...leb128(callee), DROP, END],
  );
}

function checkedCode(section: Uint8Array, check: Uint8Array): Uint8Array {
  const reader = new Reader(section);
  const parts = [leb128(reader.number())];
  while (reader.hasMore) {
    const body = checkedFunction(reader.take(reader.number()), check);
    parts.push(leb128(body.length), body);
  }
  return Buffer.concat(parts);
}

function checkedFunction(body: Uint8Array, check: Uint8Array): Uint8Array {
  const reader = new Reader(body);
  // The locals: a count and a type for each group.
  reader.skipNumbers(2 * reader.number());
  const parts: Uint8Array[] = [];
  let start = 0;
  while (reader.hasMore) {
    const code = reader.byte();
    skipOperands(reader, code);
    if (code !== LOOP) continue;
    parts.push(body.subarray(start, reader.at), check);
    start = reader.at;
  }
  return Buffer.concat([...parts, body.subarray(start)]);
}

function skipOperands(reader: Reader, code: number): void {
  if (code >= I32_EQZ && code <= I64_EXTEND32_S) return;
  if (code >= LOCAL_GET && code <= GLOBAL_SET) reader.skipNumbers(1);
  else if (code >= MEMORY_SIZE && code <= I64_CONST) reader.skipNumbers(1);
  else if (code >= I32_LOAD && code <= I64_STORE32) reader.skipNumbers(2);
  else if (WITH_ONE_NUMBER.includes(code)) reader.skipNumbers(1);
  else if (code === CALL_INDIRECT) reader.skipNumbers(2);
  else if (code === BR_TABLE) reader.skipNumbers(reader.number() + 1);
  else if (code === F32_CONST) reader.take(4);
  else if (code === F64_CONST) reader.take(8);
  else assert(WITHOUT_OPERANDS.includes(code), 'wasm: unknown instruction');
}

function leb128(value: number): Uint8Array {
  return value < 128 ? Uint8Array.of(value) : Uint8Array.of((value & 127) | 128, ...leb128(value >>> 7));
}
