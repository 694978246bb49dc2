import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import { string } from '@oclif/core/flags';
import { unlessAborted } from '../base/time/aborted.js';
import { BaseCommand } from '../cli/command/base-command.js';
import { refineCorruptionHint } from '../cli/command/corruption-hint.js';
import { failureOf } from '../cli/command/failure.js';
import { assumePlainFlag, formatsFor, viewFlags } from '../cli/flags/app-flags.js';
import {
  columnFamilyFlag,
  durabilityFlag,
  durabilityOption,
  keyFormatFlag,
  optionsFlag,
  targetFlags,
  valueFormatFlag,
} from '../cli/flags/common-flags.js';
import { toggle } from '../cli/flags/flag-builders.js';
import { outputFileFlag } from '../cli/flags/output-file-flag.js';
import type { TextFormat } from '../cli/format/key-format.js';
import { completeLine } from '../cli/shell/completion.js';
import { ShellHistory } from '../cli/shell/history.js';
import { CommandStopped, promptForCommands } from '../cli/shell/prompt.js';
import { runScript } from '../cli/shell/script.js';
import { openShellStore, type ShellRowStore } from '../cli/shell/shell-store.js';
import { Shell as Interpreter, type ShellMode } from '../cli/shell/shell.js';
import { utf8Chunks } from '../env/input-text.js';

/** The row limit of an interactive scan without --limit. */
const SCAN_ROWS = 100;
const HOLDING = 'Ctrl-Z would block other writers; end the write or the transaction first';

export default class Shell extends BaseCommand<typeof Shell> {
  static override summary = 'Open an interactive shell, or run a script.';
  static override description =
    'The shell has get, put, del, scan, count, collections, begin, commit and rollback; .help lists all commands. Tab completes ' +
    'commands and keys. Piped input runs as a script, which stops at the first error and reports its line.\n\n' +
    '`use NAME` switches to a collection. There, `indexes` lists its indexes, and scan and count read one with --index NAME. ' +
    'Both also filter rows with --where and --contains.\n\n' +
    'The shell reads a workdir without a lock, and opens it for writing only during a write or a transaction. It can write while ' +
    'no other process has the database open, and while several processes share it. See docs/reference/cli.md.';
  static override examples = [
    '<%= config.bin %> shell --workdir ./data',
    "<%= config.bin %> shell --cluster 127.0.0.1:20170 --exec 'get user:42'",
    '<%= config.bin %> shell --workdir ./data < changes.txt',
    '<%= config.bin %> shell --workdir ./data --collection users --value-encoding json',
    "<%= config.bin %> shell --workdir ./data --exec 'use users' --exec 'scan --index email ada@example.com'",
  ];
  static readonly changesRows = { unaffectedBy: [] };
  static override flags = {
    ...targetFlags,
    exec: string({
      char: 'e',
      description: 'run this command and exit; repeatable (default none)',
      env: 'NOKV_EXEC',
      helpValue: 'COMMAND',
      multiple: true,
    }),
    'read-only': toggle({
      description: 'refuse writes, and never take the lock',
      env: 'NOKV_READ_ONLY',
    }),
    create: toggle({ description: 'create the database if it does not exist', env: 'NOKV_CREATE' }),
    history: outputFileFlag({
      description: 'history file; an empty value disables the history (default ~/.nokv_history)',
      env: 'NOKV_HISTORY',
    }),
    durability: durabilityFlag(),
    options: optionsFlag,
    'key-format': keyFormatFlag(),
    'value-format': valueFormatFlag(),
    'column-family': columnFamilyFlag(),
    ...viewFlags,
    'assume-plain': assumePlainFlag,
  };

  /** The number of chunks that a script has received on standard input. */
  #inputs = 0;

  override async run(): Promise<void> {
    const { flags } = this;
    const isScript = flags.exec !== undefined || !process.stdin.isTTY;
    const opening = openShellStore({
      ...flags,
      columnFamily: flags['column-family'],
      isReadOnly: flags['read-only'],
      optionsFile: flags.options,
      own: { createIfMissing: flags.create, ...durabilityOption(flags.durability) },
      countInputs: isScript ? () => this.#inputs : undefined,
    });
    const store = await this.connecting(opening);
    try {
      const { refusal } = store;
      if (refusal !== undefined && !flags['read-only']) this.note(`only reading: ${refusal.reason}`);
      for (const note of await store.notes()) this.note(note);
      if (isScript) await this.#runScript(store);
      else await this.#prompt(store);
    } finally {
      await store.close();
    }
  }

  async #runScript(store: ShellRowStore): Promise<void> {
    const { exec } = this.flags;
    const shell = this.#interpreter(store, false);
    const { signal } = this;
    if (exec !== undefined) {
      await runScript(shell, exec, '--exec', signal, this.output);
    } else {
      const input = Readable.from(utf8Chunks(process.stdin, 'the script')).on('data', () => this.#inputs++);
      const lines = createInterface({ input, crlfDelay: Infinity });
      try {
        await unlessAborted(runScript(shell, lines, 'line', signal, this.output), signal);
      } finally {
        // A pending read would keep the process alive, and its failure is of no interest any more.
        lines.close();
        input.on('error', () => undefined);
        process.stdin.destroy();
      }
    }
    if (this.jsonEnabled()) await this.jsonLine({ end: true });
  }

  async #prompt(store: ShellRowStore): Promise<void> {
    const shell = this.#interpreter(store, true);
    const format = (): TextFormat => (shell.store.view.isKeyJson === true ? 'utf8' : this.flags['key-format']);
    this.note(`${store.place}: .help lists the commands, Ctrl-D ends the shell`);
    await promptForCommands(
      {
        execute: (line, signal) => this.#execute(shell, line, signal),
        onIdle: () => store.release().catch((error: unknown) => this.#report(error)),
        obstacleToSuspend: () => (store.isHolding ? HOLDING : undefined),
        complete: (line) => completeLine(line, format(), (prefix) => shell.store.candidates(prefix), shell.store),
        prompt: () => shell.prompt,
        history: new ShellHistory(this.flags.history),
        input: process.stdin,
        output: process.stdout.isTTY ? process.stdout : process.stderr,
      },
      this.signal,
    );
    if (shell.end()) this.note('the transaction was rolled back');
  }

  /** Runs one interactive line and prints its error, if any. Resolves to false if the shell should exit. */
  async #execute(shell: Interpreter, line: string, signal: AbortSignal): Promise<boolean> {
    try {
      // On Ctrl-C, return to the prompt without waiting for a command that is blocked. It keeps running in the
      // background.
      return await unlessAborted(shell.execute(line, signal), signal);
    } catch (error) {
      if (error instanceof CommandStopped) this.note('stopped; a write may still have happened');
      else await this.#report(error);
      return !this.output.isClosed;
    } finally {
      await this.output.flush();
    }
  }

  async #report(error: unknown): Promise<void> {
    await refineCorruptionHint(error);
    const { message, hint } = failureOf(error);
    this.note(`${message}\n  hint: ${hint}`);
  }

  #interpreter(store: ShellRowStore, isInteractive: boolean): Interpreter {
    const isTerminal = process.stdout.isTTY;
    const mode: ShellMode = isInteractive && isTerminal ? 'table' : 'lines';
    const sink = {
      line: (pieces: Iterable<string>) => {
        return this.jsonEnabled() ? this.jsonPieces(pieces) : this.output.linePieces(pieces);
      },
      note: async (text: string) => {
        await this.output.flush();
        this.note(text);
      },
    };
    // This refuses a format for keys or values that are written as JSON.
    formatsFor(this.flags, store.view);
    return new Interpreter(store, sink, {
      mode: this.jsonEnabled() ? 'json' : mode,
      keyFormat: this.flags['key-format'],
      valueFormat: this.flags['value-format'],
      isTerminal,
      scanLimit: isInteractive ? SCAN_ROWS : Infinity,
      isTimed: false,
    });
  }
}
