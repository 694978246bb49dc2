/**
 * The base class of commands that print reports: lines and tables that --json suppresses, and the findings of an inspection. A
 * command with findings still prints its result, and then exits with status 6 for a corrupt or missing file, or with status 10 if
 * the only problem is a newer format.
 */
import type { Command } from '@oclif/core/command';
import { NokvError } from '../../base/errors.js';
import type { Finding } from '../../engine/inspect/findings.js';
import { BaseCommand } from './base-command.js';
import { findingLines } from '../reports/findings-text.js';
import type { KeyFormat } from '../format/key-format.js';
import { type Column, type Row, tableLines } from '../format/table.js';

export abstract class InspectingCommand<T extends typeof Command> extends BaseCommand<T> {
  /** Prints the findings and sets the exit status. Call it after the rest of the report. `hint` replaces the usual hint for corruption. */
  protected async showFindings(
    findings: readonly Finding[],
    keyFormat: KeyFormat = 'auto',
    hint?: string,
  ): Promise<void> {
    if (!this.jsonEnabled() && findings.length > 0) {
      await this.output.line('');
      const isTerminal = process.stdout.isTTY;
      for (const line of findingLines(findings, keyFormat, isTerminal))
        await this.output.line(line);
    }
    await this.output.flush();
    const error = corruptionError(findings, hint) ?? newerFormatError(findings);
    if (error !== undefined) this.failWith(error);
  }

  /** Prints a line of text, unless the output is JSON. */
  protected async text(line: string): Promise<void> {
    if (!this.jsonEnabled()) await this.output.line(line);
  }

  /** Prints a table, unless the output is JSON. */
  protected async table(columns: readonly Column[], rows: Iterable<Row>): Promise<void> {
    if (this.jsonEnabled()) return;
    for await (const line of tableLines(columns, rows)) {
      if (!(await this.output.line(line))) return;
    }
  }
}

/** Returns the error for files of a newer format, if there are any. */
function newerFormatError(findings: readonly Finding[]): NokvError | undefined {
  const newer = findings.filter(({ kind }) => kind === 'format');
  const [first] = newer;
  if (first === undefined) return undefined;
  const more = newer.length > 1 ? `, and ${newer.length - 1} more` : '';
  return new NokvError('NOKV_FORMAT', `${first.what}: ${first.file}${more}`, {
    details: { file: first.file, findings: newer.length },
  });
}

/** Returns the error for the first corrupt or missing file, if there is one. */
function corruptionError(
  findings: readonly Finding[],
  hint: string | undefined,
): NokvError | undefined {
  const bad = findings.filter(({ kind }) => kind === 'damage' || kind === 'missing');
  const [first] = bad;
  if (first === undefined) return undefined;
  const more = bad.length > 1 ? `, and ${bad.length - 1} more` : '';
  const { file, offset, what } = first;
  return new NokvError(
    'NOKV_CORRUPTION',
    `Damage found in ${file} at offset ${offset}: ${what}${more}`,
    {
      ...(hint === undefined ? {} : { hint }),
      details: { file, offset, what, findings: bad.length },
    },
  );
}
