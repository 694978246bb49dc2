/** The encodings that the user can choose for the keys and for the values of a plain collection. */

import type { EncodingName } from './messages.js';

export const ENCODINGS: Readonly<Record<'keyEncoding' | 'valueEncoding', readonly EncodingName[]>> = {
  keyEncoding: ['bytes', 'utf8', 'json', 'msgpack', 'ordered'],
  valueEncoding: ['bytes', 'utf8', 'json', 'msgpack', 'object', 'ordered'],
};
