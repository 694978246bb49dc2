import { resolve } from 'node:path';
import { NokvError } from '../base/errors.js';
import { shellWord } from '../base/text/shell-word.js';
import { formatCountOf } from '../base/text/units.js';
import { InspectingCommand } from '../cli/command/inspecting-command.js';
import { Bundle } from '../cli/doctor/bundle.js';
import { diagnosisLines } from '../cli/doctor/diagnosis-text.js';
import { expvarFlag, targetFlags } from '../cli/flags/common-flags.js';
import { toggle } from '../cli/flags/flag-builders.js';
import { outputFileFlag } from '../cli/flags/output-file-flag.js';
import { fetchExpvar, fetchHealthProblem } from '../cli/io/expvar.js';
import { mustBeWritable } from '../cli/io/report-file.js';
import { lazyLogin } from '../cluster/config/secret-file.js';
import { lazyClientTls } from '../cluster/config/tls-files.js';
import { alarmTexts } from '../cluster/rpc/messages/alarm-text.js';
import { diagnoseCluster } from '../tools/diagnose/checks/cluster-checks.js';
import { type Diagnosis, errorOf } from '../tools/diagnose/checks/diagnosis.js';
import { diagnoseProcess } from '../tools/diagnose/checks/process-checks.js';
import { diagnoseWorkdir } from '../tools/diagnose/checks/workdir-checks.js';

export default class Doctor extends InspectingCommand<typeof Doctor> {
  static override summary = 'Diagnose a workdir, a running process or a cluster.';
  static override description =
    'Each finding comes with evidence and advice. The command writes no row and takes no lock, so a workdir may be in use. It ' +
    'probes each region of a cluster with a read and a write that touch no row. It ' +
    'exits with status 0 if there are only notes, 4 for warnings and errors, 6 for corruption, and 10 for a newer format. ' +
    'It also shows the age of the last full backup and the lag of the change log. docs/operations/doctor.md lists the findings.';
  static override examples = [
    '<%= config.bin %> doctor --workdir ./data',
    '<%= config.bin %> doctor --expvar 127.0.0.1:6060',
    '<%= config.bin %> doctor --cluster 127.0.0.1:20170 --json',
    '<%= config.bin %> doctor --cluster 127.0.0.1:20170 --bundle nokv-bundle.json',
  ];
  static readonly otherTarget = 'expvar';
  static override flags = {
    ...targetFlags,
    expvar: expvarFlag,
    quick: toggle({
      description: 'do not read the rows of a workdir; corruption in them goes undetected',
      env: 'NOKV_DOCTOR_QUICK',
    }),
    bundle: outputFileFlag({
      description:
        'also write the data for a bug report to this JSON file, without keys, values or secrets (default none)',
      env: 'NOKV_DOCTOR_BUNDLE',
    }),
  };

  override async run(): Promise<Diagnosis> {
    const { bundle } = this.flags;
    const diagnosis = await this.keepAlive(bundle === undefined ? this.#diagnose() : this.#diagnoseInto(bundle));
    const mayColor = !this.flags['no-color'] && !process.env['NO_COLOR'];
    const lines = this.jsonEnabled() ? [] : diagnosisLines(diagnosis, mayColor);
    for (const line of lines) await this.output.exactLine(line);
    await this.output.flush();
    const error = errorOf(diagnosis);
    if (error !== undefined) this.failWith(error);
    return diagnosis;
  }

  /** Writes the bundle even if the target cannot be examined, because that may be the bug to report. */
  async #diagnoseInto(path: string): Promise<Diagnosis> {
    mustBeWritable(path);
    const bundle = new Bundle();
    const write = (diagnosis?: Diagnosis): void => {
      bundle.write(path, diagnosis);
      const { missingCount: count } = bundle;
      this.note(`wrote ${path}${count === 0 ? '' : `; ${formatCountOf(count, 'part')} missing`}`);
    };
    const diagnosis = await this.#diagnose(bundle).catch((error: unknown) => {
      if (!(error instanceof NokvError)) throw error;
      bundle.onMissing('diagnosis', error.code);
      write();
      throw error;
    });
    write(diagnosis);
    return diagnosis;
  }

  #diagnose(bundle?: Bundle): Promise<Diagnosis> {
    const { workdir, expvar } = this.flags;
    if (workdir !== undefined) return this.#diagnoseWorkdir(workdir, bundle);
    return expvar === undefined ? this.#diagnoseCluster(bundle) : this.#diagnoseProcess(expvar, bundle);
  }

  async #diagnoseProcess(address: string, bundle?: Bundle): Promise<Diagnosis> {
    const { flags } = this;
    const tls = lazyClientTls(flags);
    const stats = await fetchExpvar(address, tls, lazyLogin(flags));
    if (bundle !== undefined) bundle.parts = { stats };
    const healthProblem = await fetchHealthProblem(address, tls);
    const tlsFlags = (['tls-ca', 'tls-cert', 'tls-key'] as const).flatMap((name) => {
      const file = flags[name];
      return file === undefined ? [] : [`--${name}`, shellWord(file)];
    });
    return diagnoseProcess({ address, tlsFlags, stats, healthProblem, nowMs: Date.now() }, alarmTexts);
  }

  async #diagnoseCluster(bundle?: Bundle): Promise<Diagnosis> {
    const { ClusterSurveyor } = await import('../tools/diagnose/cluster-surveyor.js');
    const surveyor = new ClusterSurveyor(this.flags);
    const survey = await surveyor.examineFully();
    if (bundle !== undefined) {
      const { clusterParts } = await import('../tools/diagnose/bundle-parts.js');
      bundle.parts = await clusterParts(surveyor.admin, survey, bundle.onMissing);
    }
    const diagnosis = diagnoseCluster(survey, this.flags);
    // In a cluster with faults, the reads could wait for their timeout, and delay the findings that matter more.
    if (!diagnosis.is_healthy) return diagnosis;
    const [{ surveyIndexes }, { openRowsToRead }] = await Promise.all([
      import('../tools/diagnose/survey-indexes.js'),
      import('../tools/row-store/open-rows.js'),
    ]);
    const indexes = await surveyIndexes(() => openRowsToRead(this.flags));
    return diagnoseCluster({ ...survey, indexes }, this.flags);
  }

  async #diagnoseWorkdir(workdir: string, bundle?: Bundle): Promise<Diagnosis> {
    const isQuick = this.flags.quick;
    const { surveyWorkdir } = await import('../tools/diagnose/inspect/survey-workdir.js');
    return this.withProgress({ label: 'Checking' }, async (onProgress) => {
      let checked = 0;
      // An absolute path makes the suggested commands work from any directory. surveyWorkdir rejects an empty one.
      const survey = await surveyWorkdir(workdir === '' ? '' : resolve(workdir), {
        isQuick,
        signal: this.signal,
        onProgress: (done, total) => onProgress((checked = done), total),
        onMeasuring: (done, total) => onProgress(checked + done, checked + total),
      });
      if (bundle !== undefined) {
        const { workdirParts } = await import('../tools/diagnose/bundle-parts.js');
        bundle.parts = await workdirParts(survey, bundle.onMissing);
      }
      return diagnoseWorkdir(survey, isQuick);
    });
  }
}
