/** Can a workdir become a replica as it is, and what stands in the way? Reads its metadata and writes nothing. */
import type { Env } from '../base/env.js';
import { CorruptionError, IoError, NokvError } from '../base/errors.js';
import { MIB } from '../base/limits.js';
import { shellWord } from '../base/shell-word.js';
import { storedBytes } from '../engine/write/disk-room.js';
import { entryVersion } from '../engine/entry.js';
import { freeBytes } from '../engine/write/free-bytes.js';
import type { Finding } from '../engine/inspect/findings.js';
import { type Inspection, openInspection } from '../engine/inspect/open-inspection.js';
import { type Mode, PREPARING, readMode, STANDALONE } from '../engine/files/mode-file.js';
import { timestampOf } from '../raftstore/region/timestamp.js';

export interface Plan {
  readonly workdir: string;
  /** '' when it cannot be read. */
  readonly mode: string;
  readonly eligible: boolean;
  /** Each with what mends it. */
  readonly blockers: readonly string[];
  readonly warnings: readonly string[];
  /** The command that goes on from here; '' while something blocks. */
  readonly next: string;
}

/** What only the machine can say of a workdir. */
export interface PlanFacts {
  /** The process that has it open, if one has. */
  readonly holder: string | undefined;
  /** Why this process cannot write there. */
  readonly obstacle: IoError | undefined;
  /** Id of the user that it belongs to, when new files would belong to another one. */
  readonly owner: number | undefined;
  /** Of a check of all files; undefined: those that the metadata show. */
  readonly findings: readonly Finding[] | undefined;
}

/** How the blocker begins that a start of the application removes. */
export const TORN_LOG = 'a torn log:';
/** Of damaged files. */
const NAMED_MAX = 5;
/** What an open writes beside the tables that it makes of logs. */
const ROOM_BYTES = MIB;
/** A copy for another node lies here part by part: engine/region-export.ts. */
const COPY_BYTES = 256 * MIB;

/** @throws IoError when the directory cannot be read */
export function planMigration(env: Env, workdir: string, facts: PlanFacts): Plan {
  return new Planning(env, workdir, facts).run();
}

class Planning {
  readonly #env: Env;
  readonly #workdir: string;
  readonly #facts: PlanFacts;
  /** `--workdir DIR`, for commands. */
  readonly #place: string;
  readonly #blockers: string[];
  readonly #warnings: string[];

  constructor(env: Env, workdir: string, facts: PlanFacts) {
    this.#env = env;
    this.#workdir = workdir;
    this.#facts = facts;
    this.#place = `--workdir ${shellWord(workdir)}`;
    this.#blockers = [];
    this.#warnings = [];
  }

  run(): Plan {
    const { holder, obstacle, owner } = this.#facts;
    const mode = this.#readMode();
    const isMember = mode !== undefined && mode !== STANDALONE && mode !== PREPARING;
    if (isMember) {
      const status = `nokv migrate status ${this.#place}`;
      this.#blockers.push(`it is in mode "${mode}": it is a replica already; see "${status}"`);
    }
    // The node that serves a replica shall go on.
    if (holder !== undefined && !isMember) {
      this.#blockers.push(`held by ${holder}: stop that process, and run this again`);
    }
    if (obstacle !== undefined) this.#blockers.push(describeObstacle(obstacle));
    if (owner !== undefined) {
      this.#warnings.push(
        `it belongs to user ${owner}, and new files would not: run nokv as that user, or the application cannot open them`,
      );
    }
    this.#inspect();
    const isEligible = this.#blockers.length === 0;
    return {
      workdir: this.#workdir,
      mode: mode ?? '',
      eligible: isEligible,
      blockers: this.#blockers,
      warnings: this.#warnings,
      next: isEligible ? `nokv migrate init ${this.#place}` : '',
    };
  }

  #readMode(): Mode['mode'] | undefined {
    try {
      return readMode(this.#env.fs, this.#workdir).mode;
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error;
      this.#blockers.push(`MODE.json cannot be read: ${error.hint}`);
      return undefined;
    }
  }

  #inspect(): void {
    let inspection: Inspection;
    try {
      inspection = openInspection(this.#env, this.#workdir);
    } catch (error) {
      if (!(error instanceof NokvError) || error instanceof IoError) throw error;
      const mend = error instanceof CorruptionError ? this.#repair : error.hint;
      this.#blockers.push(`${error.message}: ${mend}`);
      return;
    }
    try {
      this.#addFindings(this.#facts.findings ?? inspection.findings.all);
      this.#addVersions(inspection);
      this.#addRoom(inspection);
    } finally {
      inspection.close();
    }
  }

  get #repair(): string {
    return `"nokv check ${this.#place}" shows all of it, "nokv repair ${this.#place} --out NEW" saves the rest`;
  }

  #addFindings(findings: readonly Finding[]): void {
    const named = (kinds: readonly string[], what: string, mend: string): void => {
      const found = findings.filter(({ kind }) => kinds.includes(kind));
      if (found.length === 0) return;
      const files = found.slice(0, NAMED_MAX).map(({ file, offset, what: why }) => {
        return `${file} at ${offset} (${why})`;
      });
      const more = found.length > NAMED_MAX ? `, and ${found.length - NAMED_MAX} more` : '';
      this.#blockers.push(`${what} ${files.join(', ')}${more}: ${mend}`);
    };
    named(['damage', 'missing'], 'damage in', this.#repair);
    const newer = 'use the version of nokv that wrote it, or a later one';
    named(['format'], 'a newer format in', newer);
    // A writer at work leaves such an end, too.
    if (this.#facts.holder !== undefined) return;
    const mend =
      'start and stop the application once, or give --recover; what is torn was never whole on disk';
    named(['tail'], TORN_LOG, mend);
  }

  /** The rows become the oldest versions of the cluster, whose next ones come from the clock. */
  #addVersions({ version, wals }: Inspection): void {
    const tables = version.levels.flat();
    let highest = tables.reduce((max, meta) => Math.max(max, meta.maxVersion), 0);
    let lastSeq = version.lastSeq;
    for (const { view, entries, maxSeq } of wals) {
      lastSeq = Math.max(lastSeq, maxSeq);
      for (const at of entries) highest = Math.max(highest, entryVersion(view, at));
    }
    if (highest <= lastSeq) return;
    this.#warnings.push(
      'rows have versions of the application: the cluster keeps all of them, and all later ones, until "nokv regions drop-history"',
    );
    if (highest < timestampOf(this.#env.clock.nowMs())) return;
    this.#blockers.push(versionAhead(highest, this.#env.clock.nowMs(), this.#place));
  }

  #addRoom({ wals, version }: Inspection): void {
    const needed = wals.reduce((sum, { length }) => sum + length, ROOM_BYTES);
    const free = freeBytes(this.#env, this.#workdir);
    const inMib = (bytes: number): string => (bytes / MIB).toFixed(1);
    const copy = needed + Math.min(COPY_BYTES, storedBytes(version));
    if (free >= needed && free < copy) {
      this.#warnings.push(
        `its disk has ${inMib(free)} MiB left: while another node gets its copy, up to ${inMib(copy)} MiB are needed here`,
      );
    }
    if (free >= needed) return;
    this.#blockers.push(
      `its disk has ${inMib(free)} MiB left, and opening it may take ${inMib(needed)} MiB: free some space`,
    );
  }
}

function describeObstacle({ path, errno }: IoError): string {
  if (errno === 'EROFS')
    return `${path} is on a disk that is mounted read-only: mount it for writing`;
  return `this process may not change ${path} (${errno}): run it as the user that the application runs as`;
}

/** Ends a sentence about what stands in the way, with what mends it. `place`: as a flag. */
function versionAhead(version: number, nowMs: number, place: string): string {
  return (
    `version ${version} is not below ${timestampOf(nowMs)}, the first one that a cluster would give now: correct the clock if it is ` +
    `behind; else write the newest values anew, with versions of nokv: "nokv export ${place} --out rows.jsonl", ` +
    '"nokv import rows.jsonl --workdir NEW"'
  );
}
