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
  return withProperties(flags, { helpGroup });
}

/** Returns the same flags, left out of the help and of Tab completion. */
export function hiddenFlags<T extends Flags>(flags: T): T {
  return withProperties(flags, { hidden: true });
}

function withProperties<T extends Flags>(flags: T, properties: object): T {
  const entries = Object.entries(flags).map(([name, flag]) => [name, { ...flag, ...properties }]);
  return Object.fromEntries(entries) as T;
}
