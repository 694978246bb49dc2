/**
 * Parses a topology file. topology-schema.ts checks the types of its fields, and topology-checks.ts their consistency.
 */

import type { NokvError } from '../../base/errors.js';
import { checkTopology } from './topology-checks.js';
import { fromWritten, unusedFields } from './topology-go.js';
import { checkTypes } from './topology-schema.js';
import { type FieldProblem, InvalidField, TopologyText } from './topology-text.js';
import type { Topology } from './topology.js';

const HINT = 'Correct the file; "nokv config validate" checks it, "nokv config init" makes one';

/** Receives what a command should tell its user about a topology file. */
export type Report = (level: 'info' | 'warn', text: string) => void;

/** A topology together with its text, so that later checks can also name the line of a field. */
export class TopologySource {
  readonly file: string;
  readonly topology: Topology;
  /** False if the file has comments, trailing commas or the form of the Go system, which no command writes. */
  readonly mayBeGenerated: boolean;
  readonly #text: TopologyText;
  readonly #unused: readonly string[];
  #hasCoordinator = false;

  /** @throws NokvError NOKV_INVALID, which names the file, the path of the field, and its line and column */
  constructor(text: TopologyText) {
    this.file = text.file;
    this.#text = text;
    try {
      const written = checkTypes(text.value);
      this.#unused = unusedFields(written);
      this.mayBeGenerated =
        'cluster_id' in written && !('coordinator' in written || 'tso' in written) && text.isStrictJson;
      this.topology = fromWritten(written);
      this.#hasCoordinator = written.coordinator !== undefined;
      checkTopology(this.topology);
    } catch (error) {
      throw error instanceof InvalidField ? this.refusal(error) : error;
    }
  }

  /** Returns the error for a field that makes the file unusable. */
  refusal(problem: FieldProblem, hint = HINT): NokvError {
    return this.#text.refusal(this.#asWritten(problem), hint);
  }

  /** Reports the fields without effect, the duplicate keys, and `problems`. */
  report(report: Report, problems: readonly FieldProblem[] = []): void {
    if (this.#unused.length > 0) {
      const verb = this.#unused.length === 1 ? 'has' : 'have';
      report('info', `${this.file}: ${this.#unused.join(', ')} ${verb} no effect`);
    }
    const located = this.#text.describe(problems.map((problem) => this.#asWritten(problem)));
    for (const text of [...this.#text.duplicates, ...located]) report('warn', text);
  }

  #asWritten({ at, reason }: FieldProblem): FieldProblem {
    const pd = /^pd(\.members\[\d+\])?/;
    return { at: this.#hasCoordinator ? at.replace(pd, 'coordinator') : at, reason };
  }
}

/** @throws as the constructors of `TopologyText` and `TopologySource` */
export function parseTopology(bytes: Uint8Array, file: string): Topology {
  return new TopologySource(new TopologyText(bytes, file)).topology;
}
