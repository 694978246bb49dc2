/** The flags that filter the rows of a listing or a count. */

import { string } from '@oclif/core/flags';

export const filterFlags = {
  where: string({
    description:
      "only rows that meet this condition: a field, one of = != < <= > >= ~, and a value, such as 'cents<0'; repeatable (default: all)",
    env: 'NOKV_ROW_WHERE',
    helpValue: 'CONDITION',
    multiple: true,
    multipleNonGreedy: true,
  }),
  contains: string({
    description: 'only rows with this text in the key or the value, ignoring case (default: all)',
    env: 'NOKV_ROW_CONTAINS',
    helpValue: 'TEXT',
  }),
};
