/** Builders for the kinds of flags that many commands declare. */

import { boolean } from '@oclif/core/flags';
import type { BooleanFlag } from '@oclif/core/interfaces';

type Flags = Readonly<Record<string, object>>;

/** Returns a boolean flag that is false unless it is given. */
export function toggle(options: Partial<BooleanFlag<boolean>>): BooleanFlag<boolean> {
  return boolean({ default: false, ...options });
}

/** Returns the same flags, listed under their own heading in the help. */
export function inGroup<T extends Flags>(helpGroup: string, flags: T): T {
  const entries = Object.entries(flags).map(([name, flag]) => [name, { ...flag, helpGroup }]);
  return Object.fromEntries(entries) as T;
}
