import { describe, expect, it } from 'vitest';
import { hiddenFlags, inGroup, toggle } from '../../../src/cli/flags/flag-builders.js';

describe('flag builders', () => {
  const flags = { yes: toggle({ env: 'NOKV_YES' }) };

  it('a toggle is false by default', () => {
    expect(flags.yes).toMatchObject({ type: 'boolean', env: 'NOKV_YES', default: false });
  });

  it('grouping and hiding change copies, because commands share flags', () => {
    expect(inGroup('RUN', flags).yes).toEqual({ ...flags.yes, helpGroup: 'RUN' });
    expect(hiddenFlags(flags).yes).toEqual({ ...flags.yes, hidden: true });
    expect([flags.yes.helpGroup, flags.yes.hidden]).toEqual([undefined, undefined]);
  });
});
