/**
 * Machines as network namespaces on a bridge. The driver's own namespace is the workstation. Each machine also has a
 * mount namespace with its own /etc, /var/lib and /var/log in memory, so commands use their real paths and users
 * without changing the real machine.
 */

import assert from 'node:assert/strict';
import { execFile, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, mkdirSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { promisify } from 'node:util';
import { ROOT } from '../../lib/nokv.mjs';

const WAIT_MS = 90_000;

/** The directory into which `npm install --global` installs. */
export const PREFIX = '/run/prefix';

export const read = (path) => readFileSync(join(ROOT, path), 'utf8');

/** Returns the shell blocks between a heading of a page and the next heading. */
export function blocksOf(page, heading) {
  const section = read(`docs/operations/${page}`)
    .split(/^##+ /m)
    .find((text) => text.startsWith(`${heading}\n`));
  assert.ok(section, `${page} has no section "${heading}"`);
  return Array.from(section.matchAll(/```sh\n(.*?)```/gs), ([, code]) => code);
}

/** Parses lines of the form NAME=VALUE, and skips comments. */
export const pairsOf = (lines) => lines.flatMap((line) => (/^\w+=/.test(line) ? [line.split(/=(.*)/, 2)] : []));

/** Prefixes a command so that it runs as a user, given by name or by number. */
export const asUser = (user, command) => [
  ...`setpriv --reuid ${user} --regid ${user} --clear-groups`.split(' '),
  ...command,
];

/** Repeats `attempt` until it no longer throws. */
export async function eventually(attempt) {
  for (const endMs = performance.now() + WAIT_MS; ; await pause(1_000)) {
    try {
      return await attempt();
    } catch (error) {
      if (performance.now() > endMs) throw error;
    }
  }
}

const system = (line) => execFileSync('sh', ['-ec', line]);

export class Testbed {
  home = mkdtempSync(join(tmpdir(), 'nokv-deploy-'));
  env = {
    PATH: `/run/bin:${PREFIX}/bin:${process.env.PATH}`,
    HOME: this.home,
    npm_config_prefix: PREFIX,
    npm_config_offline: 'true',
  };
  machines = [];

  constructor() {
    process.umask(0o022);
    system('mount -t tmpfs tmpfs /run; ip link set lo up; ip link add lan type bridge');
    system(`ip addr add 10.0.0.254/24 dev lan; ip link set lan up; mkdir /run/bin ${PREFIX}`);
    writeFileSync('/run/hosts', '127.0.0.1 localhost\n');
    this.provide('ssh', 'host="${1#root@}"; shift; exec "on-$host" sh -c "cd; $*"');
    // Like scp, this stand-in keeps the owner and the mode of a file that it overwrites.
    this.provide(
      'scp',
      `for target; do :; done
       while [ $# -gt 1 ]; do ssh "\${target%:*}" "cat > \${target#*:}\${1##*/}" < "$1"; shift; done`,
    );
  }

  /** Follows the first step of the deployment page, but packs the existing build. */
  async installPackage() {
    const [build, install] = blocksOf('deployment.md', '1. Build the package');
    const pack = build.replace('npm ci\n', '').replace('npm pack', 'npm pack --ignore-scripts');
    await this.shell(`cd '${ROOT}'\n${pack}${install}`);
  }

  /** Puts a shell script on the PATH of the workstation and the machines. */
  provide(name, script) {
    writeFileSync(`/run/bin/${name}`, `#!/bin/sh -e\n${script}\n`, { mode: 0o755 });
  }

  /** Adds the next machine, from 10.0.0.1 on. Only the machines can resolve `hostname`. */
  async addMachine(hostname) {
    const n = this.machines.length + 1;
    const [address, root] = [`10.0.0.${n}`, `/run/machine-${n}`];
    const setup = `mkdir -p ${root}/upper ${root}/work ${root}/home
      mount -t overlay overlay -o lowerdir=/etc,upperdir=${root}/upper,workdir=${root}/work /etc
      mount --bind /run/hosts /etc/hosts
      for path in /var/lib /var/log; do mount -t tmpfs -o mode=755 tmpfs $path; done
      echo ready; exec sleep infinity`;
    // This process keeps the namespaces of the machine alive.
    const holder = spawn('unshare', ['--net', '--mount', 'sh', '-ec', setup], {
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    const [output] = await Promise.race([once(holder.stdout, 'data'), once(holder, 'exit')]);
    assert.equal(String(output), 'ready\n', 'cannot create the namespaces of a machine');
    this.provide(`on-${address}`, `HOME=${root}/home exec nsenter --target ${holder.pid} --net --mount "$@"`);
    system(`ip link add v${n} type veth peer name eth0 netns ${holder.pid}; ip link set v${n} master lan up
      /run/bin/on-${address} sh -ec 'ip addr add ${address}/24 dev eth0; ip link set eth0 up; ip link set lo up'`);
    if (hostname !== undefined) appendFileSync('/run/hosts', `${address} ${hostname}\n`);
    const machine = new Machine(this, address, `/proc/${holder.pid}/root`);
    this.machines.push(machine);
    return machine;
  }

  /**
   * Runs a script on the workstation, and returns its output. Variables, the umask and the directory carry over to the
   * next one.
   */
  shell(script) {
    const state = join(this.home, 'shell-state');
    appendFileSync(state, '');
    const whole = `set -a; . '${state}'; cd "\${HERE:-.}"\n${script}\nHERE=$PWD; { export -p; umask -p; } > '${state}'`;
    return this.run(['bash', '-ec', whole]);
  }

  async run([file, ...args], env = {}) {
    const options = { cwd: this.home, env: { ...this.env, ...env }, timeout: WAIT_MS };
    const { stdout } = await promisify(execFile)(file, args, options).catch((error) => {
      throw new Error(`${error.message}${error.stdout}`);
    });
    return stdout;
  }

  async close() {
    const servers = this.machines.flatMap((machine) => machine.servers);
    await Promise.all(servers.map((server) => server.stop('SIGKILL')));
    rmSync(this.home, { recursive: true, force: true, maxRetries: 5 });
  }
}

class Machine {
  servers = [];
  #testbed;

  /** `root` is the path under which the workstation sees the files of the machine. */
  constructor(testbed, address, root) {
    this.#testbed = testbed;
    this.address = address;
    this.root = root;
  }

  run(command, env = {}) {
    return this.#testbed.run([`on-${this.address}`, ...command], env);
  }

  shell(script) {
    return this.run(['bash', '-ec', script]);
  }

  /** Starts a process in a process group of its own. The wrappers call exec, so `pid` is that of the command itself. */
  start(command, env = {}) {
    const path = join(this.#testbed.home, `${this.address}-${this.servers.length}.log`);
    const log = openSync(path, 'a');
    const options = {
      env: { ...this.#testbed.env, ...env },
      stdio: ['ignore', log, log],
      detached: true,
    };
    const child = spawn(`on-${this.address}`, command, options);
    const exited = once(child, 'exit').then(([status]) => status);
    const isRunning = () => child.exitCode === null && child.signalCode === null;
    const stop = (signal = 'SIGTERM') => {
      if (isRunning()) process.kill(-child.pid, signal);
      return exited;
    };
    const server = {
      pid: child.pid,
      exited,
      isRunning,
      stop,
      log: () => readFileSync(path, 'utf8'),
    };
    this.servers.push(server);
    return server;
  }
}
