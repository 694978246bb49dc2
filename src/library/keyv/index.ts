/**
 * The public API of `nokv/keyv`: a storage adapter for keyv. `KeyvNokv` is also the default export. See
 * docs/guides/level.md.
 * @module
 */

import { KeyvNokv } from './keyv-nokv.js';

export { KeyvNokv };
// eslint-disable-next-line no-restricted-syntax -- as every adapter of keyv
export default KeyvNokv;
export type { KeyvNokvEntry, KeyvNokvOptions } from './keyv-nokv.js';
