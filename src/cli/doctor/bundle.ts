/**
 * The file that `nokv doctor --bundle` writes for a bug report. It is plain JSON, so that its owner can read it before
 * sending it.
 */

import { writeFileSync } from 'node:fs';
import { IoError } from '../../base/errors.js';
import { redactedCopy } from '../../base/text/redacted-copy.js';
import { PACKAGE_VERSION } from '../../base/version.js';
import type { Diagnosis } from '../../tools/diagnose/checks/diagnosis.js';

export class Bundle {
  readonly #missing: { readonly part: string; readonly code: string }[] = [];
  /** The collected data. Only a redacted copy of it is written. */
  parts: object = {};

  /** Records a part that could not be collected. The error's message is left out, because it may quote a key. */
  readonly onMissing = (part: string, code: string): void => {
    this.#missing.push({ part, code });
  };

  get missingCount(): number {
    return this.#missing.length;
  }

  /** `diagnosis` is undefined if the doctor has failed. A new file is readable only by its owner. @throws IoError */
  write(path: string, diagnosis: Diagnosis | undefined): void {
    const document = {
      bundle_format: 1,
      created: new Date().toISOString(),
      nokv_version: PACKAGE_VERSION,
      runtime: `node ${process.version} ${process.platform} ${process.arch}`,
      kind: diagnosis?.kind,
      // A summary is a fixed sentence, whereas evidence may quote keys.
      findings: diagnosis?.findings.map(({ id, severity, summary }) => ({ id, severity, summary })),
      missing: this.#missing,
      data: redactedCopy(this.parts),
    };
    try {
      writeFileSync(path, `${JSON.stringify(document, null, 1)}\n`, { mode: 0o600 });
    } catch (cause) {
      const errno = (cause as NodeJS.ErrnoException).code ?? 'EIO';
      const hint = 'Check the path of --bundle, its permissions and the free space';
      throw new IoError({ op: 'write', path, errno }, { cause, hint });
    }
  }
}
