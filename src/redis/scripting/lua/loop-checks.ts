/**
 * Makes a WebAssembly module interruptible. Every loop gets a few instructions at its head: they count down a number in
 * memory, and call an imported function when it is below zero. That function may throw.
 *
 * Lua's own hook sees only Lua instructions. These checks also end a pattern match, a sort or the compiler.
 * An instruction that copies or fills memory counts down by its length, because it does the work of a loop.
 * Only instructions of WebAssembly 1.0, sign extension, saturating conversions and those two are known; any other one
 * is refused.
 */

import { assert } from '../../../base/assert.js';

/** The address of the counter, an int32. Emscripten leaves the first 1024 bytes of memory unused. */
export const FUEL_ADDRESS = 512;

const HEADER_BYTES = 8;
const GLOBAL_SECTION = 6;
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
const GLOBAL_GET = 0x23;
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
const I32_SHR_U = 0x76;
const I64_EXTEND32_S = 0xc4;
/** The first byte of the next three instructions. */
const PREFIX = 0xfc;
const I64_TRUNC_SAT_F64_U = 7;
const MEMORY_COPY = 10;
const MEMORY_FILL = 11;
const NO_RESULT = 0x40;
const WITH_ONE_NUMBER = [BLOCK, LOOP, IF, BR, BR_IF, CALL];
/** unreachable, nop, else, end, return, drop, select. */
const WITHOUT_OPERANDS = [0x00, 0x01, 0x05, END, 0x0f, DROP, 0x1b];
/** The declaration of a mutable int32 that starts at 0. */
const NEW_GLOBAL = Uint8Array.of(0x7f, 1, I32_CONST, 0, END);
/** The alignment and the offset of an access to the counter. */
const FUEL_PLACE = [2, ...leb128(FUEL_ADDRESS)];
const LOAD_FUEL = [I32_CONST, 0, I32_LOAD, ...FUEL_PLACE];

/** The instructions that go after the head of a loop, and before a copy or a fill. */
interface Insertions {
  readonly check: Uint8Array;
  readonly charge: Uint8Array;
}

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

/**
 * `callee` is the index of a function with no parameter and one result, which is dropped. The module must import no
 * global, and must have one of its own if it copies or fills memory.
 */
export function withLoopChecks(binary: Uint8Array, callee: number): Uint8Array {
  const reader = new Reader(binary);
  const parts = [reader.take(HEADER_BYTES)];
  let globals = 0;
  while (reader.hasMore) {
    const id = reader.byte();
    let content = reader.take(reader.number());
    if (id === GLOBAL_SECTION) {
      const section = new Reader(content);
      globals = section.number();
      content = Buffer.concat([leb128(globals + 1), content.subarray(section.at), NEW_GLOBAL]);
    } else if (id === CODE_SECTION) {
      content = checkedCode(content, { check: checkOf(callee), charge: chargeOf(globals) });
    }
    parts.push(Uint8Array.of(id), leb128(content.length), content);
  }
  return Buffer.concat(parts);
}

function checkOf(callee: number): Uint8Array {
  return Uint8Array.of(
    ...[I32_CONST, 0, ...LOAD_FUEL, I32_CONST, 1, I32_SUB, I32_STORE, ...FUEL_PLACE],
    ...[...LOAD_FUEL, I32_CONST, 0, I32_LT_S, IF, NO_RESULT, CALL, ...leb128(callee), DROP, END],
  );
}

/** Counts down once for every 16 bytes. The length is on top of the stack, and waits in the added global meanwhile. */
function chargeOf(global: number): Uint8Array {
  const length = [GLOBAL_GET, ...leb128(global)];
  return Uint8Array.of(
    ...[GLOBAL_SET, ...leb128(global)],
    ...[I32_CONST, 0, ...LOAD_FUEL, ...length, I32_CONST, 4, I32_SHR_U, I32_SUB, I32_STORE, ...FUEL_PLACE],
    ...length,
  );
}

function checkedCode(section: Uint8Array, insertions: Insertions): Uint8Array {
  const reader = new Reader(section);
  const parts = [leb128(reader.number())];
  while (reader.hasMore) {
    const body = checkedFunction(reader.take(reader.number()), insertions);
    parts.push(leb128(body.length), body);
  }
  return Buffer.concat(parts);
}

function checkedFunction(body: Uint8Array, { check, charge }: Insertions): Uint8Array {
  const reader = new Reader(body);
  // The locals: a count and a type for each group.
  reader.skipNumbers(2 * reader.number());
  const parts: Uint8Array[] = [];
  let start = 0;
  const insert = (at: number, instructions: Uint8Array): void => {
    parts.push(body.subarray(start, at), instructions);
    start = at;
  };
  while (reader.hasMore) {
    const { at } = reader;
    const code = reader.byte();
    if (code === PREFIX) {
      const second = reader.number();
      if (second <= I64_TRUNC_SAT_F64_U) continue;
      assert(second === MEMORY_COPY || second === MEMORY_FILL, 'wasm: unknown instruction');
      reader.skipNumbers(second === MEMORY_COPY ? 2 : 1);
      insert(at, charge);
    } else {
      skipOperands(reader, code);
      if (code === LOOP) insert(reader.at, check);
    }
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
