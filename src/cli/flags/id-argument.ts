/**
 * The positional argument for the id of a region or store. oclif's own integer argument reports bad input as an
 * internal error.
 */

import { custom } from '@oclif/core/args';
import { NokvError } from '../../base/errors.js';

export const idArgument = custom<number>({
  parse: (input) => {
    const id = /^\d+$/.test(input) ? Number(input) : 0;
    if (id >= 1 && Number.isSafeInteger(id)) return Promise.resolve(id);
    const message = `Cannot read id "${input}": it must be an integer from 1 to ${Number.MAX_SAFE_INTEGER}`;
    return Promise.reject(new NokvError('NOKV_INVALID', message, { hint: 'See --help' }));
  },
});
