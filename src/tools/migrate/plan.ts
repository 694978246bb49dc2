/** Checks whether a workdir can be migrated, and lists the blockers and warnings. It writes nothing. */

import { CATALOG_KEY, decodeCatalog } from '../../base/auth/catalog-codec.js';
import type { Env } from '../../base/env.js';
import { CorruptionError, IoError, NokvError } from '../../base/errors.js';
import { MIB } from '../../base/limits.js';
import { shellWord } from '../../base/text/shell-word.js';
import type { SlicedWork } from '../../base/time/sliced-work.js';
import { timestampOf } from '../../base/time/timestamp.js';
import { corruptionHint } from '../../cluster/raftstore/repair/corruption-hint.js';
import { WRITE_BYTES_MAX } from '../../cluster/rpc/messages/kv.js';
import type { Finding } from '../../engine/corruption/findings.js';
import { entryVersion } from '../../engine/entry.js';
import { freeBytes } from '../../engine/files/free-bytes.js';
import {
  hasMode,
  hasRaftLog,
  type Mode,
  MODE_HINT,
  PREPARING,
  readMode,
  STANDALONE,
} from '../../engine/files/mode-file.js';
import { findLargeValue } from '../../engine/inspect/large-value.js';
import { type Inspection, openInspection } from '../../engine/inspect/open-inspection.js';
import { readSystemRow } from '../../engine/inspect/salvage.js';
import { storedBytes } from '../../engine/write/reserve.js';

export interface Plan {
  readonly workdir: string;
  /** Empty if MODE.json is unreadable. */
  readonly mode: string;
  readonly eligible: boolean;
  /** Each blocker says how to fix it. */
  readonly blockers: readonly string[];
  readonly warnings: readonly string[];
  /** The next command to run, or '' if there is a blocker. */
  readonly next: string;
}

/** Facts about a workdir that need the real operating system, and so cannot come through Env. */
export interface PlanFacts {
  /** The process that has the workdir open, if any. */
  readonly holder: string | undefined;
  /** The processes that share the database. They may live while none of them is the holder. Default: none. */
  readonly members?: readonly string[];
  /** Why this process cannot write to the workdir, if it cannot. */
  readonly obstacle: IoError | undefined;
  /** The user id of the workdir's owner, if new files would get a different owner. */
  readonly owner: number | undefined;
  /** The results of a full check of the files. If undefined, only the findings in the metadata are used. */
  readonly findings: readonly Finding[] | undefined;
  /** Skips the search for large values, which reads tables and gives only a warning. Default: false. */
  readonly skipsValues?: boolean | undefined;
}

/** The prefix of the blocker for a torn log, which a normal open of the database repairs. */
export const TORN_LOG = 'a torn log:';
/** The warning for a workdir with users. It is a blocker for a migration onto nodes without a secret. */
export const HAS_USERS =
  'it has Redis users, which become users of the cluster and need a secret: migrate with --nodes and --secret-file, or first remove ' +
  'them with "nokv user remove"';
/** The most corrupt files that one blocker names. */
const NAMED_MAX = 5;
/** The space that an open needs beyond the tables that it flushes from the logs. */
const OPEN_BYTES = MIB;
/** The space for the parts of a Raft snapshot while it is sent to another store; see engine/region/region-export.ts. */
const SNAPSHOT_BYTES = 256 * MIB;
/** Without a full check, the search for large values reads about this much of the tables. */
const SEARCH_BYTES = 128 * MIB;

/** @throws IoError when the directory cannot be read */
export function planMigration(env: Env, workdir: string, facts: PlanFacts): SlicedWork<Plan> {
  return new Planning(env, workdir, facts).run();
}

class Planning {
  readonly #env: Env;
  readonly #workdir: string;
  readonly #facts: PlanFacts;
  /** The text `--workdir DIR`, for suggested commands. */
  readonly #workdirFlag: string;
  readonly #blockers: string[] = [];
  readonly #warnings: string[] = [];

  constructor(env: Env, workdir: string, facts: PlanFacts) {
    this.#env = env;
    this.#workdir = workdir;
    this.#facts = facts;
    this.#workdirFlag = `--workdir ${shellWord(workdir)}`;
  }

  *run(): SlicedWork<Plan> {
    const { holder, obstacle, owner } = this.#facts;
    const mode = this.#readMode();
    const isMember = mode !== undefined && mode !== STANDALONE && mode !== PREPARING;
    if (isMember) {
      const status = `nokv migrate status ${this.#workdirFlag}`;
      this.#blockers.push(`it is in mode "${mode}": it is a replica already; see "${status}"`);
    }
    // A migration and its rollback would both delete the log, which may hold the only copy of the last writes.
    const { fs } = this.#env;
    if (!hasMode(fs, this.#workdir) && hasRaftLog(fs, this.#workdir)) {
      this.#blockers.push(`it is a node that has lost its mode file. ${MODE_HINT}`);
    }
    // A replica is held by its own store, which the operator should not be told to stop.
    const { members = [] } = this.#facts;
    if (members.length > 0 && !isMember) {
      this.#blockers.push(`shared by ${members.join(', ')}: stop each of these processes, and run this again`);
    } else if (holder !== undefined && !isMember) {
      this.#blockers.push(`held by ${holder}: stop that process, and run this again`);
    }
    if (obstacle !== undefined) this.#blockers.push(describeObstacle(obstacle));
    if (owner !== undefined) {
      this.#warnings.push(
        `it belongs to user ${owner}, and new files would not: run nokv as that user, or the application cannot open them`,
      );
    }
    yield* this.#inspect(isMember);
    const isEligible = this.#blockers.length === 0;
    return {
      workdir: this.#workdir,
      mode: mode ?? '',
      eligible: isEligible,
      blockers: this.#blockers,
      warnings: this.#warnings,
      next: isEligible ? `nokv migrate init ${this.#workdirFlag}` : '',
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

  *#inspect(isMember: boolean): SlicedWork {
    let inspection: Inspection;
    try {
      inspection = openInspection(this.#env, this.#workdir);
    } catch (error) {
      if (!(error instanceof NokvError) || error instanceof IoError) throw error;
      const fix = error instanceof CorruptionError ? this.#repair : error.hint;
      this.#blockers.push(`${error.message}: ${fix}`);
      return;
    }
    try {
      this.#addFindings(this.#facts.findings ?? inspection.findings.all);
      this.#checkVersions(inspection);
      if (this.#facts.skipsValues !== true) yield* this.#checkValueSizes(inspection);
      this.#checkFreeSpace(inspection);
      if (!isMember) this.#checkUsers(inspection);
    } finally {
      inspection.close();
    }
  }

  get #repair(): string {
    const ofNode = corruptionHint(this.#env.fs, this.#workdir);
    if (ofNode !== undefined) return ofNode;
    return `"nokv check ${this.#workdirFlag}" shows all of it, "nokv repair ${this.#workdirFlag} --out NEW" saves the rest`;
  }

  #addFindings(findings: readonly Finding[]): void {
    const named = (kinds: readonly string[], what: string, fix: string): void => {
      const found = findings.filter(({ kind }) => kinds.includes(kind));
      if (found.length === 0) return;
      const files = found.slice(0, NAMED_MAX).map(({ file, offset, what: why }) => {
        return `${file} at ${offset} (${why})`;
      });
      const more = found.length > NAMED_MAX ? `, and ${found.length - NAMED_MAX} more` : '';
      this.#blockers.push(`${what} ${files.join(', ')}${more}: ${fix}`);
    };
    named(['damage', 'missing'], 'damage in', this.#repair);
    const newer = 'use the version of nokv that wrote it, or a later one';
    named(['format'], 'a newer format in', newer);
    // The log of a running writer also looks torn.
    if (this.#facts.holder !== undefined) return;
    const fix = 'start and stop the application once, or give --recover; what is torn was never whole on disk';
    named(['tail'], TORN_LOG, fix);
  }

  /**
   * The existing rows become the cluster's oldest versions, so they must be below its timestamps, which come from the
   * clock.
   */
  #checkVersions({ version, wals }: Inspection): void {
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
    this.#blockers.push(versionAhead(highest, this.#env.clock.nowMs(), this.#workdirFlag));
  }

  *#checkValueSizes(inspection: Inspection): SlicedWork {
    // The files of a running writer change, and corrupt ones are a blocker already.
    if (this.#blockers.length > 0) return;
    const tableBytesMax = this.#facts.findings === undefined ? SEARCH_BYTES : Infinity;
    const large = yield* findLargeValue(inspection, WRITE_BYTES_MAX, tableBytesMax);
    if (large === undefined) return;
    this.#warnings.push(
      `it has values above a cluster's write limit of ${WRITE_BYTES_MAX / MIB} MiB, such as ${(large.bytes / MIB).toFixed(1)} MiB under ` +
        `the key ${large.key}: clients can read and delete them, and "nokv backup" saves and restores them, ` +
        'but a put or "nokv import" of one fails',
    );
  }

  #checkUsers(inspection: Inspection): void {
    // The files of a running writer change.
    if (this.#facts.holder !== undefined) return;
    const row = readSystemRow(inspection, CATALOG_KEY);
    if (row !== undefined && decodeCatalog(row).users.length > 0) this.#warnings.push(HAS_USERS);
  }

  #checkFreeSpace({ wals, version }: Inspection): void {
    const needed = wals.reduce((sum, { length }) => sum + length, OPEN_BYTES);
    const free = freeBytes(this.#env, this.#workdir);
    const inMib = (bytes: number): string => (bytes / MIB).toFixed(1);
    const copy = needed + Math.min(SNAPSHOT_BYTES, storedBytes(version));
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
  if (errno === 'EROFS') return `${path} is on a disk that is mounted read-only: mount it for writing`;
  return `this process may not change ${path} (${errno}): run it as the user that the application runs as`;
}

/** Returns the blocker for a version that is ahead of the clock. `workdirFlag` is the text `--workdir DIR`. */
function versionAhead(version: number, nowMs: number, workdirFlag: string): string {
  return (
    `version ${version} is not below ${timestampOf(nowMs)}, the first timestamp that a cluster would assign now: correct the clock ` +
    'if it is behind, or copy the newest values into a new workdir, which gives them new versions: ' +
    `"nokv export ${workdirFlag} --out rows.jsonl", ` +
    '"nokv import rows.jsonl --workdir NEW"'
  );
}
