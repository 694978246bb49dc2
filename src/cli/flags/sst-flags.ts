/** The flags that `sst build` and `sst export` share. */

import { string } from '@oclif/core/flags';
import { bytesFlag } from './common-flags.js';

export const outFlag = string({
  char: 'o',
  description: 'directory for the SST files; created if missing',
  env: 'NOKV_SST_OUT',
  helpValue: 'DIR',
  required: true,
});

export const tableSizeFlag = bytesFlag({
  description: 'target size of each file',
  env: 'NOKV_TABLE_SIZE',
  default: 64 * 1024 * 1024,
});
