/** Reads the arguments of `redis.register_function`. Invalid arguments raise the Lua errors of Redis. */
import { FUNCTION, NIL, TABLE } from '../lua/c-api.js';
import type { Lua } from '../lua/lua.js';
import { fail } from '../redis-library.js';
import { FLAGS } from '../script.js';
import { type FunctionInfo, nameProblem } from './library.js';

const SELF = 'redis.register_function';

/** Returns the description of the function, and leaves its callback on top of the stack. */
export function readRegistration(lua: Lua): FunctionInfo {
  const { top } = lua;
  if (top < 1 || top > 2) fail(lua, `ERR wrong number of arguments to ${SELF}`);
  const info = top === 1 ? readNamed(lua) : readPositional(lua);
  const problem = nameProblem(info.name);
  return problem === undefined ? info : fail(lua, problem);
}

function readPositional(lua: Lua): FunctionInfo {
  if (!lua.isString(1)) fail(lua, `ERR first argument to ${SELF} must be a string`);
  if (lua.type(2) !== FUNCTION) fail(lua, `ERR second argument to ${SELF} must be a function`);
  return { name: lua.text(1), description: undefined, flags: [] };
}

function readNamed(lua: Lua): FunctionInfo {
  if (lua.type(1) !== TABLE) {
    fail(
      lua,
      `ERR calling ${SELF} with a single argument is only applicable to Lua table (representing named arguments).`,
    );
  }
  let name: string | undefined;
  let description: string | undefined;
  let flags: readonly string[] = [];
  // Index 2 receives the callback.
  lua.pushNil();
  lua.pushCopy(1);
  for (lua.pushNil(); lua.next(); lua.pop()) {
    if (!lua.isString(-2)) fail(lua, `ERR named argument key given to ${SELF} is not a string`);
    const key = lua.text(-2).toLowerCase();
    if (key === 'function_name') name = readString(lua, key);
    else if (key === 'description') description = readString(lua, key);
    else if (key === 'flags') flags = readFlags(lua);
    else if (key !== 'callback') fail(lua, `ERR unknown argument given to ${SELF}`);
    else if (lua.type(-1) !== FUNCTION)
      fail(lua, `ERR callback argument given to ${SELF} must be a function`);
    else {
      lua.pushCopy(-1);
      lua.replace(2);
    }
  }
  if (name === undefined) fail(lua, `ERR ${SELF} must get a function name argument`);
  if (lua.type(2) === NIL) fail(lua, `ERR ${SELF} must get a callback argument`);
  lua.setTop(2);
  return { name, description, flags };
}

function readString(lua: Lua, key: string): string {
  if (!lua.isString(-1)) fail(lua, `ERR ${key} argument given to ${SELF} must be a string`);
  return lua.text(-1);
}

/** Returns the flags in the order in which Redis lists them. */
function readFlags(lua: Lua): string[] {
  if (lua.type(-1) !== TABLE) {
    fail(lua, `ERR flags argument to ${SELF} must be a table representing function flags`);
  }
  const given = new Set<string>();
  for (let position = 1; lua.getItem(position) !== NIL; position++) {
    const flag = lua.isString(-1) ? lua.text(-1).toLowerCase() : '';
    if (!FLAGS.includes(flag)) fail(lua, 'ERR unknown flag given');
    given.add(flag);
    lua.pop();
  }
  lua.pop();
  return FLAGS.filter((flag) => given.has(flag));
}
