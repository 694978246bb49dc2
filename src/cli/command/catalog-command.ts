/** The base class of `nokv user` and `nokv role`, and the arguments and flags that these commands share. */

import { randomBytes } from 'node:crypto';
import { string as stringArgument } from '@oclif/core/args';
import type { Command } from '@oclif/core/command';
import { string } from '@oclif/core/flags';
import { NokvError } from '../../base/errors.js';
import type { NamedKeys } from '../../tools/decoded-rows/collection-grants.js';
import { keyFormatFlag } from '../flags/common-flags.js';
import { toggle } from '../flags/flag-builders.js';
import { type KeyFormat, parseText } from '../format/key-format.js';
import { InspectingCommand } from './inspecting-command.js';

export const userArgument = stringArgument({ description: 'name of the user', required: true });
export const roleArgument = stringArgument({ description: 'name of the role', required: true });
export const prefixArgument = stringArgument({
  description: 'key prefix; omit it with --collection or --all-keys',
});

export const prefixFlags = {
  // NOKV_COLLECTION does not apply, because a variable that was exported for the data commands must not change a grant.
  collection: string({
    description:
      'a collection and all that is nested in it, instead of a prefix; repeat it to name a nested collection (default none)',
    env: 'NOKV_ROLE_COLLECTION',
    helpValue: 'NAME',
    multiple: true,
    multipleNonGreedy: true,
  }),
  'all-keys': toggle({
    description: 'all keys instead of a prefix, including the data of Redis',
    env: 'NOKV_ALL_KEYS',
  }),
  'key-format': keyFormatFlag(),
};

export const newPasswordFlag = string({
  description: 'file that holds the new password (default: generate one, and print it)',
  env: 'NOKV_NEW_PASSWORD_FILE',
  helpValue: 'FILE',
});

/**
 * Returns a random password of 192 bits. It is hexadecimal, so that no shell, URL or flag parser treats a part of it
 * specially.
 */
export const generatePassword = (): string => randomBytes(24).toString('hex');

/**
 * An empty argument is refused, because an unset shell variable would otherwise grant all keys. @throws NokvError
 * NOKV_INVALID
 */
export function namedKeysOf(
  text: string | undefined,
  flags: {
    readonly 'all-keys': boolean;
    readonly collection: readonly string[] | undefined;
    readonly 'key-format': KeyFormat;
  },
): NamedKeys {
  const { collection, 'all-keys': isAll } = flags;
  if (collection === undefined) {
    const prefix = parseText(text ?? '', flags['key-format']);
    if (isAll ? text === undefined : prefix.length > 0) return { prefix, text: text ?? 'all keys' };
  } else if (text === undefined && !isAll) {
    return { collection };
  }
  throw new NokvError('NOKV_INVALID', 'Give either a prefix that is not empty, or --collection, or --all-keys', {
    hint: 'Write it like: nokv role grant orders-rw orders/ --access read-write',
  });
}

/** The JSON result of a change. */
export interface Changed {
  readonly revision: number;
  readonly unconfirmed_nodes: readonly string[];
}

export abstract class CatalogCommand<T extends typeof Command> extends InspectingCommand<T> {
  /** Prints `line`, and warns of the nodes that may still enforce the old rules. */
  protected async showChange(
    change: {
      readonly after: { readonly revision: number };
      readonly unconfirmed: readonly string[];
    },
    line: string,
  ): Promise<Changed> {
    const { after, unconfirmed } = change;
    await this.text(line);
    if (unconfirmed.length > 0) {
      this.caution(
        `no confirmation from ${unconfirmed.join(', ')}; a node gets the change as soon as it reaches another node`,
      );
    }
    return { revision: after.revision, unconfirmed_nodes: unconfirmed };
  }
}
