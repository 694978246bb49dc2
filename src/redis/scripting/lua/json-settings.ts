/** The settings of one `cjson` table. They are int32s in a userdata, which is the upvalue of its functions. */

import { BOOLEAN, FIRST_UPVALUE } from './c-api.js';
import type { Lua } from './lua.js';

export interface JsonSetting {
  readonly slot: number;
  readonly initial: number;
  /** The names of its values 0, 1, ...; absent for a number. */
  readonly names?: readonly string[];
  readonly min?: number;
  readonly max?: number;
}

const SWITCH = ['off', 'on'];

export const SPARSE_CONVERT: JsonSetting = { slot: 0, initial: 0, names: SWITCH };
export const SPARSE_RATIO: JsonSetting = { slot: 1, initial: 2 };
export const SPARSE_SAFE: JsonSetting = { slot: 2, initial: 10 };
export const ENCODE_DEPTH: JsonSetting = { slot: 3, initial: 1000, min: 1 };
export const DECODE_DEPTH: JsonSetting = { slot: 4, initial: 1000, min: 1 };
export const PRECISION: JsonSetting = { slot: 5, initial: 14, min: 1, max: 14 };
export const ENCODE_INVALID: JsonSetting = { slot: 6, initial: 0, names: [...SWITCH, 'null'] };
export const DECODE_INVALID: JsonSetting = { slot: 7, initial: 1, names: SWITCH };
const KEEP_BUFFER: JsonSetting = { slot: 8, initial: 1, names: SWITCH };

/** The functions that get and set them, in the order of the slots. */
export const SETTERS: Readonly<Record<string, readonly JsonSetting[]>> = {
  encode_sparse_array: [SPARSE_CONVERT, SPARSE_RATIO, SPARSE_SAFE],
  encode_max_depth: [ENCODE_DEPTH],
  decode_max_depth: [DECODE_DEPTH],
  encode_number_precision: [PRECISION],
  encode_invalid_numbers: [ENCODE_INVALID],
  decode_invalid_numbers: [DECODE_INVALID],
  encode_keep_buffer: [KEEP_BUFFER],
};

export const INITIAL_SETTINGS = Int32Array.from(Object.values(SETTERS).flat(), ({ initial }) => initial);

/** Returns the value of a setting for the running function. */
export function settingOf(lua: Lua, { slot }: JsonSetting): number {
  return lua.words[(lua.pointer(FIRST_UPVALUE) >> 2) + slot] as number;
}

/** Updates the settings for which an argument is given, and returns all of them to Lua. */
export function configure(lua: Lua, settings: readonly JsonSetting[]): number {
  if (lua.top > settings.length) lua.badArgument(settings.length + 1, 'found too many arguments');
  lua.setTop(settings.length);
  for (const [i, setting] of settings.entries()) {
    const value = lua.isAbsent(i + 1) ? settingOf(lua, setting) : argumentOf(lua, i + 1, setting);
    lua.words[(lua.pointer(FIRST_UPVALUE) >> 2) + setting.slot] = value;
    if (setting.names === undefined) lua.pushNumber(value);
    else if (value < SWITCH.length) lua.pushBoolean(value === 1);
    else lua.pushText(setting.names[value] as string);
  }
  return settings.length;
}

function argumentOf(lua: Lua, index: number, setting: JsonSetting): number {
  const { names, min = 0, max = 2 ** 31 - 1 } = setting;
  if (names === undefined) {
    const value = lua.integer(index);
    if (value < min || value > max) lua.badArgument(1, `expected integer between ${min} and ${max}`);
    return value;
  }
  if (lua.type(index) === BOOLEAN) return Number(lua.boolean(index));
  const name = lua.text(index);
  if (!names.includes(name)) lua.badArgument(index, `invalid option '${name}'`);
  return names.indexOf(name);
}
