import { resolve } from 'node:path';
import { boolean } from '@oclif/core/flags';
import { diagnoseCluster } from '../cli/doctor/cluster-checks.js';
import { diagnosisLines } from '../cli/doctor/diagnosis-text.js';
import { type Diagnosis, errorOf } from '../cli/doctor/diagnosis.js';
import { diagnoseProcess } from '../cli/doctor/process-checks.js';
import { alarmTexts } from '../rpc/messages/alarm-text.js';
import { diagnoseWorkdir } from '../cli/doctor/workdir-checks.js';
import { fetchExpvar, fetchHealthProblem } from '../cli/io/expvar.js';
import { expvarFlag, targetFlags } from '../cli/flags/common-flags.js';
import { formatBytes } from '../cli/format/units.js';
import { InspectingCommand } from '../cli/command/inspecting-command.js';
import { startProgress } from '../cli/io/progress.js';

export default class Doctor extends InspectingCommand<typeof Doctor> {
  static override summary = 'Diagnose a workdir, a running process or a cluster.';
  static override description =
    'Each finding comes with evidence and advice. The command writes no row and takes no lock, so a workdir may be in use. It ' +
    'probes each region of a cluster with a read and a write that touch no row. It ' +
    'exits with status 0 if there are only notes, 4 for warnings and errors, 6 for corruption, and 10 for a newer format. ' +
    'docs/operations/doctor.md lists the findings.';
  static override examples = [
    '<%= config.bin %> doctor --workdir ./data',
    '<%= config.bin %> doctor --expvar 127.0.0.1:6060',
    '<%= config.bin %> doctor --cluster 127.0.0.1:20170 --json',
  ];
  static readonly otherTarget = 'expvar';
  static override flags = {
    ...targetFlags,
    expvar: expvarFlag,
    quick: boolean({
      description: 'do not read the rows of a workdir; corruption in them goes undetected',
      env: 'NOKV_DOCTOR_QUICK',
      default: false,
    }),
  };

  override async run(): Promise<Diagnosis> {
    const diagnosis = await this.keepAlive(this.#diagnose());
    const mayColor = !this.flags['no-color'] && !process.env['NO_COLOR'];
    const lines = this.jsonEnabled() ? [] : diagnosisLines(diagnosis, mayColor);
    for (const line of lines) await this.output.exactLine(line);
    await this.output.flush();
    const error = errorOf(diagnosis);
    if (error !== undefined) this.failWith(error);
    return diagnosis;
  }

  async #diagnose(): Promise<Diagnosis> {
    const { workdir, expvar } = this.flags;
    if (workdir !== undefined) return this.#diagnoseWorkdir(workdir);
    if (expvar !== undefined) {
      const stats = await fetchExpvar(expvar);
      const healthProblem = await fetchHealthProblem(expvar);
      return diagnoseProcess(
        { address: expvar, stats, healthProblem, nowMs: Date.now() },
        alarmTexts,
      );
    }
    const { ClusterSurveyor } = await import('../tools/diagnose/cluster-surveyor.js');
    return diagnoseCluster(await new ClusterSurveyor(this.flags).examine(), this.flags);
  }

  async #diagnoseWorkdir(workdir: string): Promise<Diagnosis> {
    const { quick: isQuick, quiet: isQuiet } = this.flags;
    const { surveyWorkdir } = await import('../tools/inspect/survey-workdir.js');
    const progress = await startProgress({ label: 'Checking', format: formatBytes, isQuiet });
    try {
      // An absolute path makes the suggested commands work from any directory. surveyWorkdir rejects an empty one.
      const survey = await surveyWorkdir(workdir === '' ? '' : resolve(workdir), {
        isQuick,
        signal: this.signal,
        onProgress: (done) => progress.update(done),
      });
      return diagnoseWorkdir(survey, isQuick);
    } finally {
      progress.stop();
    }
  }
}
