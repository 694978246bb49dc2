/** The base class of commands that print a file shipped with the package. */

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { NokvError } from '../../base/errors.js';
import { BaseCommand } from '../command/base-command.js';

/** The result, as --json prints it. */
export interface PackagedFile {
  /** The absolute path, for users who prefer to link to the file. */
  readonly file: string;
  readonly text: string;
}

export abstract class FilePrintingCommand extends BaseCommand<typeof FilePrintingCommand> {
  /** `name` is relative to the package root. @throws NokvError NOKV_NOT_FOUND */
  protected async printFile(name: string): Promise<PackagedFile> {
    const file = join(this.config.root, name);
    let text: string;
    try {
      text = readFileSync(file, 'utf8');
    } catch (cause) {
      throw new NokvError('NOKV_NOT_FOUND', `Cannot print ${name}: it is not in the package`, {
        hint: 'Reinstall nokv',
        details: { file },
        cause,
      });
    }
    if (!this.jsonEnabled()) await this.output.write(text);
    return { file, text };
  }
}
