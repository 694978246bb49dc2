/**
 * The help of oclif, and what it lacks: --json prints one document, as for any command, and an unknown command is told
 * as it is elsewhere.
 */
import { ExitError } from '@oclif/core/errors';
import { Help as OclifHelp, standardizeIDFromArgv } from '@oclif/core/help';
import { tellUnknownCommand } from './command-not-found.js';
import { GLOBAL_FLAGS, isJsonAsked, JSON_SCHEMA } from '../format/envelope.js';
import { EXIT_UNKNOWN_COMMAND } from '../command/exit-status.js';

const VALUELESS: ReadonlySet<string> = new Set([...GLOBAL_FLAGS, '--help', '-h']);

class Help extends OclifHelp {
  override async showHelp(argv: string[]): Promise<void> {
    // Of a topic oclif passes the name alone.
    const isJson = isJsonAsked(process.argv);
    const subject = this.#subjectOf(argv.filter((word) => word !== 'help'));
    const isKnown =
      subject === undefined ||
      this.config.findCommand(subject) !== undefined ||
      this.config.findTopic(subject) !== undefined;
    if (!isKnown) {
      tellUnknownCommand(this.config, subject, isJson);
      throw new ExitError(EXIT_UNKNOWN_COMMAND);
    }
    if (!isJson) return super.showHelp(subject?.split(':') ?? []);
    const { helpDocument } = await import('./help-document.js');
    const data = helpDocument(this.config, subject);
    const document = { ok: true, schema: JSON_SCHEMA, data };
    process.stdout.write(`${JSON.stringify(document, null, 2)}\n`);
  }

  /** What is asked about: the words before the first flag, as far as they name a command; behind it are values and arguments. */
  #subjectOf(argv: readonly string[]): string | undefined {
    const first = argv.findIndex(
      (word, i) => !word.startsWith('-') && !this.#isValue(word, argv[i - 1]),
    );
    if (first < 0) return undefined;
    const words = argv.slice(first);
    const end = words.findIndex((word) => word.startsWith('-'));
    const [id] = standardizeIDFromArgv(end < 0 ? words : words.slice(0, end), this.config);
    const parts = id?.split(':') ?? [];
    for (let length = parts.length; length > 0; length--) {
      const known = parts.slice(0, length).join(':');
      if (this.config.findCommand(known) !== undefined) return known;
    }
    return id;
  }

  /** Of the flag before it, as in `--workdir ./data --help`: what names a command or a topic is one. */
  #isValue(word: string, flag: string | undefined): boolean {
    if (flag?.startsWith('-') !== true || flag.includes('=') || VALUELESS.has(flag)) return false;
    return (this.config.findCommand(word) ?? this.config.findTopic(word)) === undefined;
  }
}

// What oclif loads by a name in package.json is a default export.
// eslint-disable-next-line no-restricted-syntax
export default Help;
