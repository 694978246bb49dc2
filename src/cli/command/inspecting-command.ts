/**
 * The base class of commands that print reports: lines and tables that --json suppresses, and the findings of an
 * inspection. A command with findings still prints its result, and then exits with status 6 for a corrupt or missing
 * file, or with status 10 if the only problem is a newer format.
 *
 * A report has one text. A terminal adds only color, wrapping, escapes and progress, so that a pipe gets the same
 * facts.
 */

import type { Command } from '@oclif/core/command';
import { NokvError } from '../../base/errors.js';
import type { Finding } from '../../engine/corruption/findings.js';
import type { CorruptionAdvice } from '../../tools/diagnose/inspect/corruption-advice.js';
import { fold, foldOnTerminal } from '../format/fold.js';
import type { KeyFormat } from '../format/key-format.js';
import { type Column, type Row, type Table, tableLines } from '../format/table.js';
import { FINDING_INDENT, findingLines, lacksManifest, regionsText } from '../reports/findings-text.js';
import { BaseCommand } from './base-command.js';

export abstract class InspectingCommand<T extends typeof Command> extends BaseCommand<T> {
  /**
   * Prints the findings and sets the exit status. Call it after the rest of the report. `hint` replaces the usual hint
   * for a corrupt embedded database.
   */
  protected async showFindings(
    findings: readonly Finding[],
    keyFormat: KeyFormat = 'auto',
    hint?: string,
  ): Promise<void> {
    if (!this.jsonEnabled() && findings.length > 0) {
      if (!lacksManifest(findings)) await this.output.line('');
      for (const line of findingLines(findings, keyFormat, process.stdout.isTTY)) {
        await this.paragraph(line, FINDING_INDENT);
      }
    }
    await this.output.flush();
    const advice = await this.#adviceOn(findings);
    const error = corruptionError(findings, advice?.hint ?? hint, advice?.regions) ?? newerFormatError(findings);
    if (error !== undefined) this.failWith(error);
  }

  /** Resolves to undefined if nothing is corrupt. */
  async #adviceOn(findings: readonly Finding[]): Promise<CorruptionAdvice | undefined> {
    if (!findings.some(isCorruption)) return undefined;
    const { file } = this.args as { file?: string };
    const { workdir } = this.flags as { workdir?: string };
    const { adviseOnCorruption } = await import('../../tools/diagnose/inspect/corruption-advice.js');
    return adviseOnCorruption({ file, workdir }, findings);
  }

  /** Says why a listing is empty, unless the findings explain that. */
  protected async explainEmpty(text: string, findings: readonly Finding[] = []): Promise<void> {
    if (!lacksManifest(findings)) await this.paragraph(text, 0);
  }

  /** Prints a remark below a report. */
  protected async remark(text: string): Promise<void> {
    for (const line of ['', ...fold(text)]) await this.text(line);
  }

  /** Prints a line of text, unless the output is JSON. */
  protected async text(line: string): Promise<void> {
    if (!this.jsonEnabled()) await this.output.line(line);
  }

  /** Like `text`, but wraps the line on a terminal. The continuation lines begin with `indent` spaces. */
  protected async paragraph(line: string, indent: number): Promise<void> {
    for (const part of foldOnTerminal(line, indent)) await this.text(part);
  }

  /** Prints groups of lines and tables with an empty line between them. Those without lines or rows are left out. */
  protected async sections(sections: readonly (string[] | Table)[]): Promise<void> {
    const shown = sections.filter((one) => (Array.isArray(one) ? one : one.rows).length > 0);
    for (const [i, section] of shown.entries()) {
      if (i > 0) await this.text('');
      if (Array.isArray(section)) for (const line of section) await this.text(line);
      else await this.table(section.columns, section.rows);
    }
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
  const where = first.what.includes(first.file) ? '' : `: ${first.file}`;
  return new NokvError('NOKV_FORMAT', `${first.what}${where}${more}`, {
    details: { file: first.file, findings: newer.length },
  });
}

const isCorruption = ({ kind }: Finding): boolean => kind === 'damage' || kind === 'missing';

/** Returns the error for the first corrupt or missing file, if there is one. */
function corruptionError(
  findings: readonly Finding[],
  hint: string | undefined,
  regions: CorruptionAdvice['regions'] = new Map(),
): NokvError | undefined {
  const bad = findings.filter(isCorruption);
  const [first] = bad;
  if (first === undefined) return undefined;
  const more = bad.length > 1 ? `, and ${bad.length - 1} more` : '';
  const { file, offset, what } = first;
  const affected = regions.size === 0 ? {} : { regions: [...new Set([...regions.values()].flat())].join(',') };
  return new NokvError('NOKV_CORRUPTION', `Damage found in ${file} at offset ${offset}: ${what}${more}`, {
    ...(hint === undefined ? {} : { hint: regionsText(regions) + hint }),
    details: { file, offset, what, findings: bad.length, ...affected },
  });
}
