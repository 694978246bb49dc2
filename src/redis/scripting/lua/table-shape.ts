/** What encoders need to know to write a table as an array or as a map. */

import { NUMBER } from './c-api.js';
import type { Lua } from './lua.js';

export interface TableShape {
  readonly count: number;
  /** The largest key; Infinity when some key is not a positive integer. */
  readonly lastPosition: number;
}

/** Returns the shape of the table on top of the stack. It needs two free stack slots. */
export function shapeOfTable(lua: Lua): TableShape {
  let count = 0;
  let lastPosition = 0;
  for (lua.pushNil(); lua.next(); lua.pop()) {
    const key = lua.type(-2) === NUMBER ? lua.number(-2) : 0;
    lastPosition = key >= 1 && (key | 0) === key ? Math.max(lastPosition, key) : Infinity;
    count++;
  }
  return { count, lastPosition };
}
