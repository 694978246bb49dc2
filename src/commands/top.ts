import { integer } from '@oclif/core/flags';
import { NokvError } from '../base/errors.js';
import { harmless } from '../base/text/harmless-text.js';
import { formatDuration } from '../base/text/units.js';
import { BaseCommand } from '../cli/command/base-command.js';
import { clusterFlags, durationFlag, expvarFlag } from '../cli/flags/common-flags.js';
import { fetchExpvar } from '../cli/io/expvar.js';
import { clusterView } from '../cli/top/cluster-view.js';
import { processView } from '../cli/top/process-view.js';
import { type Reading, readings } from '../cli/top/readings.js';
import { hasScreen, Screen } from '../cli/top/screen.js';
import { metricLine, graphLines, headLine, type View } from '../cli/top/view.js';
import { lazyLogin } from '../cluster/config/secret-file.js';
import { lazyClientTls } from '../cluster/config/tls-files.js';

const INTERVAL_MS_MIN = 100;
const INTERVAL_MS_MAX = 86_400_000;
/** The number of samples kept for the graphs: one per column of a wide terminal. */
const HISTORY_LENGTH = 400;
const WAITING = 'waiting for the first sample';

interface Sample {
  /** Either "ok" or a description of the problem. */
  readonly state: string;
}

export default class Top extends BaseCommand<typeof Top> {
  static override summary = 'Show live metrics of a process or a cluster.';
  static override description =
    'On a terminal the view fills the screen and graphs each metric; q or Ctrl-C exits with status 0. Into a pipe, or with ' +
    '--limit, the command prints one line per interval. With --json, each line is an object with all metrics, and the last line is ' +
    '{"end":true}. A cluster view lists the stores and the 20 busiest or unhealthy regions.\n\n' +
    'For a process, READS/s counts point reads ("-" with hotKeySampling: 0) and WRITES/s counts rows. For a cluster, both count ' +
    'rows, averaged by the leaders over the last seconds. WRITTEN/s and COMPACT/s are the bytes written to the log and by ' +
    'compactions. Each P99 covers one interval, and is rounded up to at most twice the true value. STALLED sums the time ' +
    'that all writers were stopped or slowed. LEADS is the regions that a store leads, out of those that it holds. R-P99 and ' +
    'W-P99 are the latencies of its reads and writes, and READ-P99 and WRITE-P99 the highest of all stores.\n\n' +
    'The command fails if the first request gets no answer. Later it shows DOWN (in JSON, a line with "error") and keeps trying. A ' +
    'node that hangs delays each sample of its cluster by 3 seconds or more.';
  static override examples = [
    '<%= config.bin %> top --expvar 127.0.0.1:6060',
    '<%= config.bin %> top --cluster 127.0.0.1:20170',
    '<%= config.bin %> top --expvar 127.0.0.1:6060 --interval 10s --limit 6 --json',
  ];
  static readonly otherTarget = 'expvar';
  static readonly workdirAlternative =
    '"nokv stats --workdir DIR" shows the state of its files. For live metrics, call startMetricsServer in your program ' +
    '(docs/operations/monitoring.md), and give its address as --expvar HOST:PORT. For a cluster, give --cluster HOST:PORT';
  static override flags = {
    expvar: expvarFlag,
    ...clusterFlags,
    interval: durationFlag({
      char: 'i',
      description: 'time between samples, from 100ms to 1d',
      env: 'NOKV_INTERVAL',
      default: 1000,
    }),
    limit: integer({
      char: 'n',
      description: 'print this many samples as lines, then exit (default: no limit)',
      env: 'NOKV_COUNT',
      min: 1,
    }),
  };

  override async run(): Promise<void> {
    const { expvar, interval } = this.flags;
    if (interval < INTERVAL_MS_MIN || interval > INTERVAL_MS_MAX) {
      throw new NokvError('NOKV_INVALID', `Cannot take a sample every ${formatDuration(interval)}`, {
        hint: 'Give an --interval from 100ms to 1d',
      });
    }
    this.reloadTlsOnHangup();
    if (expvar !== undefined) {
      const tls = lazyClientTls(this.flags);
      return this.#watch(processView(() => fetchExpvar(expvar, tls, lazyLogin(this.flags))));
    }
    const { ClusterSurveyor } = await import('../tools/diagnose/cluster-surveyor.js');
    const surveyor = new ClusterSurveyor(this.flags);
    const { latencySampler } = await import('../tools/diagnose/store-latency.js');
    return this.#watch(clusterView(() => surveyor.survey(), latencySampler(surveyor)));
  }

  #watch<S extends Sample>(view: View<S>): Promise<void> {
    const isScreen = hasScreen() && !this.jsonEnabled() && this.flags.limit === undefined;
    return this.keepAlive(isScreen ? this.#fillScreen(view) : this.#printLines(view));
  }

  async #printLines<S extends Sample>(view: View<S>): Promise<void> {
    const { interval, limit } = this.flags;
    // A terminal without a size gets lines instead of the screen.
    if (process.stdout.isTTY && !this.jsonEnabled() && limit === undefined) this.note(WAITING);
    let samples = 0;
    for await (const reading of readings(() => view.sample(), interval, this.signal)) {
      const { time, sample, error } = reading;
      if (this.jsonEnabled()) {
        await this.jsonLine({
          time,
          ...(error === undefined ? sample : { error: { code: error.code, message: error.message } }),
        });
      } else {
        if (samples === 0) await this.output.line(headLine(view));
        await this.output.line(`${clockOf(time)} ${metricLine(view, sample)}  ${stateOf(reading)}`);
      }
      if (!(await this.output.flush())) return;
      if (++samples === limit) break;
    }
    if (this.jsonEnabled()) await this.jsonLine({ end: true, samples });
  }

  async #fillScreen<S extends Sample>(view: View<S>): Promise<void> {
    const { expvar, cluster, interval } = this.flags;
    const title = `nokv top  q quits  every ${formatDuration(interval)}  ${expvar ?? cluster ?? ''}`;
    const quit = new AbortController();
    void this.interrupted().then(() => quit.abort());
    const history: (S | undefined)[] = [];
    const screen = new Screen(() => quit.abort());
    try {
      screen.show(() => [title, WAITING]);
      for await (const reading of readings(() => view.sample(), interval, quit.signal)) {
        const { time, sample } = reading;
        if (history.push(sample) > HISTORY_LENGTH) history.shift();
        const details = sample === undefined ? [] : await view.details(sample);
        const head = [title, `${clockOf(time)}  ${stateOf(reading)}`, ''];
        screen.show((width) => [...head, ...graphLines(view, history, width), ...details]);
      }
    } finally {
      screen.close();
    }
  }
}

/** Local time, as "14:05:09". */
function clockOf(time: Date): string {
  return time.toTimeString().slice(0, 8);
}

function stateOf({ sample, error }: Reading<Sample>): string {
  return harmless(error === undefined ? sample.state : `DOWN ${error.message}`).replaceAll('\n', ' ');
}
