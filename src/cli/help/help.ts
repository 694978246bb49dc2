/**
 * Extends oclif's help: the root page groups commands by task, --json prints one document as for any command, and an
 * unknown command gets the same error as elsewhere.
 */

import type { Command } from '@oclif/core/command';
import { ExitError } from '@oclif/core/errors';
import { Help as OclifHelp, standardizeIDFromArgv } from '@oclif/core/help';
import { EXIT_UNKNOWN_COMMAND } from '../command/exit-status.js';
import { withoutUnusedKeyFlags } from '../flags/key-rules.js';
import { GLOBAL_FLAGS, isJsonRequested, JSON_SCHEMA } from '../format/envelope.js';
import { reportUnknownCommand } from './command-not-found.js';

const VALUELESS: ReadonlySet<string> = new Set([...GLOBAL_FLAGS, '--help', '-h']);

/** The top-level commands and topics by task, as `oclif.commandGroups` in package.json lists them. */
type CommandGroups = Readonly<Record<string, readonly string[]>>;

class Help extends OclifHelp {
  override async showHelp(argv: string[]): Promise<void> {
    // For a topic, oclif passes only its name, so --json must be looked up in the process arguments.
    const isJson = isJsonRequested(process.argv);
    const subject = this.#subjectOf(argv.filter((word) => word !== 'help'));
    const isKnown =
      subject === undefined ||
      this.config.findCommand(subject) !== undefined ||
      this.config.findTopic(subject) !== undefined;
    if (!isKnown) {
      reportUnknownCommand(this.config, subject, isJson);
      throw new ExitError(EXIT_UNKNOWN_COMMAND);
    }
    if (!isJson) return super.showHelp(subject?.split(':') ?? []);
    const { helpDocument } = await import('./help-document.js');
    const data = helpDocument(this.config, subject);
    const document = { ok: true, schema: JSON_SCHEMA, data };
    process.stdout.write(`${JSON.stringify(document, null, 2)}\n`);
  }

  override showCommandHelp(command: Command.Loadable): Promise<void> {
    return super.showCommandHelp(withoutUnusedKeyFlags(command));
  }

  /** Lists the top-level commands by task. `help --nested-commands` keeps oclif's flat list of all commands. */
  protected override async showRootHelp(): Promise<void> {
    if (this.opts.all === true) return super.showRootHelp();
    const { commandGroups } = this.config.pjson.oclif as { commandGroups: CommandGroups };
    const width = Math.max(
      ...Object.values(commandGroups)
        .flat()
        .map((name) => name.length),
    );
    this.log(`${this.formatRoot()}\n`);
    for (const [title, names] of Object.entries(commandGroups)) {
      const rows = names.map((name) => [name.padEnd(width), this.#summaryOf(name)]);
      const list = this.renderList(rows, {
        indentation: 2,
        spacer: '\n',
        stripAnsi: this.opts.stripAnsi,
      });
      this.log(`${this.section(title.toUpperCase(), list)}\n`);
    }
    this.log(`Run "${this.config.bin} COMMAND --help" for flags, subcommands and examples.`);
  }

  /**
   * A name such as `regions` is both a command and a topic. The topic's description covers both, so it is preferred.
   */
  #summaryOf(name: string): string {
    const command = this.config.findCommand(name);
    const topic = this.config.findTopic(name);
    return this.render(topic?.description ?? command?.summary ?? '');
  }

  /**
   * Returns the id of the command or topic that help is requested for: the longest run of words that names a command.
   * Flag values and arguments are ignored.
   */
  #subjectOf(argv: readonly string[]): string | undefined {
    const first = argv.findIndex((word, i) => !word.startsWith('-') && !this.#isValue(word, argv[i - 1]));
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

  /**
   * True if `word` is the value of the preceding flag, as in `--workdir ./data --help`. The name of a command or topic
   * never is.
   */
  #isValue(word: string, flag: string | undefined): boolean {
    if (flag?.startsWith('-') !== true || flag.includes('=') || VALUELESS.has(flag)) return false;
    return (this.config.findCommand(word) ?? this.config.findTopic(word)) === undefined;
  }
}

// oclif loads the help class as a default export.
// eslint-disable-next-line no-restricted-syntax
export default Help;
