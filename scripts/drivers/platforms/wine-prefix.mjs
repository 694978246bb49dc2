/** A temporary Wine prefix: one Windows installation, with its own drive C: and its own server process. */

import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';

const OUTPUT_INTERVAL_MS = 200;
/** Windows has no such variables, or could not open the paths in them. */
const LEFT_OUT = /^(SHELL|TMPDIR|DISPLAY|LC_ALL|NODE_EXTRA_CA_CERTS|TEST_CPU_LOG|npm_.*)$/;

export class WinePrefix {
  #folder = mkdtempSync(join(tmpdir(), 'nokv-wine-'));
  #env = {
    ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !LEFT_OUT.test(name))),
    WINEPREFIX: this.#folder,
    WINEDEBUG: '-all',
    // Wine would otherwise offer to download .NET and a browser, and add entries to the user's desktop menu.
    WINEDLLOVERRIDES: 'mscoree,mshtml,winemenubuilder.exe=',
    // The locale decides how Wine encodes file names.
    LANG: 'C.UTF-8',
  };

  /** The first command installs the prefix. Node needs Windows 10 or later. */
  boot() {
    execFileSync('wine', ['winecfg', '-v', 'win10'], { env: this.#env, stdio: 'ignore' });
  }

  /**
   * Runs a Windows program with its folder on PATH, copies both of its outputs to stdout, and resolves to its exit
   * status.
   */
  async run(program, args, cwd) {
    // Node under Wine cannot write to a pipe of Linux, so the output passes through a file.
    const path = join(this.#folder, 'output.txt');
    const [output, unread] = [openSync(path, 'a'), openSync(path, 'r')];
    const forward = () => process.stdout.write(readFileSync(unread));
    const env = { ...this.#env, WINEPATH: `Z:${dirname(program).replaceAll('/', '\\')}` };
    const child = spawn('wine', [program, ...args], {
      cwd,
      env,
      stdio: ['ignore', output, output],
    });
    const timer = setInterval(forward, OUTPUT_INTERVAL_MS);
    const [status] = await once(child, 'exit').finally(() => clearInterval(timer));
    forward();
    return status ?? 1;
  }

  /** Ends the processes of this prefix, including detached ones, and deletes it. */
  remove() {
    for (const flag of ['--kill', '--wait']) spawnSync('wineserver', [flag], { env: this.#env, stdio: 'ignore' });
    rmSync(this.#folder, { recursive: true, force: true, maxRetries: 3 });
  }
}
