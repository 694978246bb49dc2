/** Creates the value-log segments that take new values. Page: docs/internals/formats/vlog.md. */

import type { Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { directorySync, type SyncSteps, together } from '../../base/files/sync-steps.js';
import { bucketName, VALUE_LOG_DIRECTORY } from '../files/file-names.js';
import { newIdentity } from '../files/unique-identity.js';
import type { Compression } from '../options.js';
import type { Tree } from '../tree/tree.js';
import { ValueLogWriter } from '../vlog/writer.js';

/** New values go to this bucket; compaction jobs write survivors to higher ones. */
const FRESH_BUCKET = 0;

export class FreshSegments {
  readonly #env: Env;
  readonly #tree: Tree;
  readonly #compression: Compression;
  readonly #root: string;
  readonly #directory: string;
  /** True if this process has synced the entries of the bucket's directory and of the root of the value log. */
  #hasDurableDirectory = false;

  constructor(env: Env, tree: Tree, compression: Compression) {
    this.#env = env;
    this.#tree = tree;
    this.#compression = compression;
    this.#root = env.fs.join(tree.workdir, VALUE_LOG_DIRECTORY);
    this.#directory = env.fs.join(this.#root, bucketName(FRESH_BUCKET));
  }

  /** Creates the file of a segment, which is not durable yet. @throws IoError, ReadOnlyError */
  create(): ValueLogWriter {
    const [env, tree] = [this.#env, this.#tree];
    tree.mustTakeEdits();
    const fileNumber = tree.nextFileNumber();
    if (env.fs.stat(this.#directory) === undefined) this.#hasDurableDirectory = false;
    env.fs.makeDirectory(this.#directory);
    const header = {
      fileNumber,
      bucket: FRESH_BUCKET,
      identity: newIdentity(env.random),
      createdMs: env.clock.nowMs(),
    };
    const path = tree.segmentPath(fileNumber, FRESH_BUCKET);
    return ValueLogWriter.create(env.fs, path, header, this.#compression === 'lz4');
  }

  /**
   * Implements `ActiveValueLogHost.registerSteps`. The header and every directory on the path to the file are durable
   * before the edit.
   */
  *registerSteps(writer: ValueLogWriter): SyncSteps {
    const [{ fs }, tree] = [this.#env, this.#tree];
    const { fileNumber, identity } = writer.header;
    const parents = this.#hasDurableDirectory ? [] : [this.#root, tree.workdir];
    try {
      yield together([writer, ...[this.#directory, ...parents].map((path) => directorySync(fs, path))]);
      this.#hasDurableDirectory = true;
      if (tree.manifest.isSpent) yield tree.renewal;
      tree.mustTakeEdits();
      tree.addSegment({ fileNumber, bucket: FRESH_BUCKET, identity });
      yield tree.names;
    } catch (error) {
      this.#discard(writer);
      throw error;
    }
  }

  #discard(writer: ValueLogWriter): void {
    try {
      writer.close();
    } catch (error) {
      // The caller has an earlier error to report.
      if (!(error instanceof NokvError)) throw error;
    }
    this.#tree.abandon([writer.file.path]);
  }
}
