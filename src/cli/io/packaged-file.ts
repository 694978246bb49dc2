/** Files that come with the package and are printed as they are. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { NokvError } from '../../base/errors.js';
import { BaseCommand } from '../command/base-command.js';

/** The result, as --json prints it. */
export interface PackagedFile {
  /** Where it lies, for those who would rather link to it. */
  readonly file: string;
  readonly text: string;
}

export abstract class FilePrintingCommand extends BaseCommand<typeof FilePrintingCommand> {
  /** `name`: from the root of the package. @throws NokvError NOKV_NOT_FOUND */
  protected async printFile(name: string): Promise<PackagedFile> {
    const file = join(this.config.root, name);
    let text: string;
    try {
      text = readFileSync(file, 'utf8');
    } catch (cause) {
      throw new NokvError('NOKV_NOT_FOUND', `Cannot print ${name}: it is not in the package`, {
        hint: 'Install nokv again',
        details: { file },
        cause,
      });
    }
    if (!this.jsonEnabled()) await this.output.write(text);
    return { file, text };
  }
}
