import { cpSync, mkdirSync, readdirSync, readFileSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import { nokv } from '../commands/support/in-thread.js';
import { ROOT, runNode, nokv as spawnNokv } from '../commands/support/spawn.js';
import { temporaryDirectory } from '../env/temp-directory.js';

interface Manifest {
  readonly commands: Record<string, ManifestCommand>;
  readonly version: string;
}

interface ManifestCommand {
  readonly pluginName: string;
  readonly summary?: string;
  readonly examples?: readonly string[];
  readonly flags: Record<string, { env?: string; description?: string }>;
}

const manifest = JSON.parse(readFileSync(join(ROOT, 'oclif.manifest.json'), 'utf8')) as Manifest;
const pjson = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')) as { version: string };

/** The commands that oclif provides unchanged. */
const FOREIGN = /^(help|autocomplete)(:|$)/;

describe('nokv', () => {
  it('prints its version with --version and -V', () => {
    expect(spawnNokv(['--version'])).toMatchObject({ status: 0, stderr: '' });
    expect(spawnNokv(['--version']).stdout).toMatch(new RegExp(`^nokv/${pjson.version} `));
    expect(spawnNokv(['-V']).stdout).toBe(spawnNokv(['--version']).stdout);
  });

  it.each([[['--version', '--json']], [['--json', '-V']]])('prints it as JSON by %j', (args) => {
    const { status, stdout, stderr } = nokv(args);
    expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
    expect(JSON.parse(stdout)).toEqual({
      ok: true,
      schema: 2,
      data: {
        version: pjson.version,
        node: process.version,
        platform: `${process.platform}-${process.arch}`,
      },
    });
    expect(nokv(['--version'], { NOKV_JSON: '1' }).stdout).toBe(stdout);
  });

  it('prints the same help for no arguments, help, -h and --help', () => {
    const help = nokv(['--help']);
    expect(help).toMatchObject({ status: 0, stderr: '' });
    expect(help.stdout).toContain('$ nokv [COMMAND]');
    for (const args of [[], ['help'], ['-h']]) expect(nokv(args)).toEqual(help);
  });

  it('exits with status 127 for an unknown command, suggests the nearest, and does not prompt', () => {
    const text = spawnNokv(['halp']);
    expect(text).toMatchObject({ status: 127, stdout: '' });
    expect(text.stderr).toContain('Unknown command "halp"');
    expect(text.stderr).toContain('Did you mean "nokv help"?');
    const json = spawnNokv(['halp', '--json']);
    expect(json).toMatchObject({ status: 127, stderr: '' });
    expect(JSON.parse(json.stdout)).toMatchObject({ ok: false, error: { code: 'NOKV_INVALID' } });
    expect(spawnNokv(['zzzzzzzz']).stderr).toContain('Run "nokv help"');
  });

  it.each([[['--json']], [['help', '--json']], [['--help', '--json']], [['--json', '--no-color']]] as const)(
    '%j lists the commands in one document',
    (args) => {
      const { status, stdout, stderr } = nokv(args);
      expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
      const { ok, schema, data } = JSON.parse(stdout) as {
        ok: boolean;
        schema: number;
        data: { commands: { command: string; summary: string }[] };
      };
      expect({ ok, schema }).toEqual({ ok: true, schema: 2 });
      const names = data.commands.map(({ command }) => command);
      expect(names).toContain('sst build');
      expect(names).toEqual([...names].sort());
      for (const { summary } of data.commands) expect(summary).toMatch(/^[^<]+$/);
    },
  );

  it('describes a topic and a command as JSON, too, and by the variable', () => {
    const data = (args: string[], env = {}): unknown => {
      const { data: parsed } = JSON.parse(nokv(args, env).stdout) as { data: unknown };
      return parsed;
    };
    const topic = data(['sst', '--json']);
    expect(topic).toMatchObject({ commands: [{ command: 'sst build' }, {}, {}, {}, {}] });
    expect(data(['sst'], { NOKV_JSON: '1' })).toEqual(topic);
    const command = data(['help', 'get', '--json']);
    expect(data(['get', '--help', '--json'])).toEqual(command);
    expect(command).toMatchObject({
      command: 'get',
      arguments: [{ name: 'key', is_required: true }],
      commands: [],
    });
    const { flags } = command as { flags: unknown[] };
    expect(flags).toContainEqual(
      expect.objectContaining({ name: 'key-format', env: 'NOKV_KEY_FORMAT', default: 'auto' }),
    );
  });

  it('does not mistake the value of a flag, or an argument, for a command', () => {
    const help = nokv(['help', 'stats']);
    expect(help).toMatchObject({ status: 0, stderr: '' });
    for (const args of [
      ['stats', '--workdir', './data', '--help'],
      ['stats', '-w', 'get', '-h'],
      ['stats', '--help', '--workdir', './data'],
      ['stats', './data', '--help'],
    ]) {
      expect(nokv(args), args.join(' ')).toEqual(help);
    }
    const inspect = ['sst', 'inspect', '-w', './data', '--help'];
    expect(nokv(inspect)).toEqual(nokv(['sst', 'inspect', '--help']));
    const json = nokv(['check', '--workdir', './data', '--json', '--help']);
    expect(JSON.parse(json.stdout)).toMatchObject({ ok: true, data: { command: 'check' } });
  });

  it.each([[['help', 'foo']], [['foo', '--help']], [['foo']]])(
    '%j: there is no such command, with status 127 and no stack',
    (args) => {
      const text = nokv(args);
      expect(text).toEqual({
        status: 127,
        stdout: '',
        stderr: 'Error: Unknown command "foo" [NOKV_INVALID]\n  hint: Run "nokv help" to list the commands\n',
      });
      const json = nokv(args, { NOKV_JSON: '1' });
      expect(json).toMatchObject({ status: 127, stderr: '' });
      expect(JSON.parse(json.stdout)).toMatchObject({ ok: false, error: { code: 'NOKV_INVALID' } });
    },
  );

  it('does not mistake the value of a flag for a command when help is requested', () => {
    const help = nokv(['--help']);
    for (const line of ['--workdir ./data --help', '-w ./data -h', '--help --workdir ./data']) {
      expect([line, nokv(line.split(' '))]).toEqual([line, help]);
    }
    const ofGet = nokv(['get', '--help']);
    expect(nokv(['--workdir', './data', 'get', '--help'])).toEqual(ofGet);
    expect(nokv(['--json', 'foo', '--help'])).toMatchObject({ status: 127 });
  });

  it.each([
    ['store list', 127, 'Did you mean "nokv stores"?'],
    ['stats ./data', 2, 'Did you mean --workdir ./data?'],
    ['get k ./data', 2, 'Did you mean --workdir ./data?'],
    ['stats 127.0.0.1:20170', 2, 'Did you mean --cluster 127.0.0.1:20170?'],
    ['regions ./data', 127, 'Did you mean "nokv regions --workdir ./data"?'],
  ])('suggests what "%s" has meant', (line, status, hint) => {
    const stderr = expect.stringContaining(hint) as string;
    expect(nokv(line.split(' '))).toMatchObject({ status, stderr });
  });

  it('shows a key flag briefly, and only for a command that uses the key', () => {
    const keyLines = (...command: string[]): string[] =>
      nokv([...command, '--help'], { COLUMNS: '80' }).stdout.match(/^ +--\w+-key-file=.*\n( {20,}.*\n)*/gm) ?? [];
    expect(keyLines('stores')).toEqual([]);
    expect(keyLines('get')).toEqual([expect.stringContaining('--encryption-key-file')]);
    expect(keyLines('backup', 'create').map((text) => text.split('\n').length - 1)).toEqual([2, 2]);
    expect(nokv(['completion', 'bash', '--backup-key-file', 'none']).status).toBe(0);
  });

  it('explains where flags belong, with status 2', () => {
    const text = nokv(['--json', 'get', 'k']);
    expect(text).toMatchObject({ status: 2, stderr: '' });
    expect(JSON.parse(text.stdout)).toMatchObject({
      ok: false,
      error: { hint: 'Put flags after the command: nokv get ... --json' },
    });
    expect(nokv(['--nonsense']).stderr).toContain('it is a flag, not a command [NOKV_INVALID]');
    expect(nokv(['sst', 'nonsense']).stderr).toContain('Run "nokv help sst"');
  });

  it('reports a missing, extra or invalid argument in one plain line, also in color', () => {
    const color = { FORCE_COLOR: '1' };
    for (const [line, message] of [
      ['get', 'Missing argument KEY'],
      ['put -w x', 'Missing argument KEY'],
      ['get k', 'Missing required flag workdir'],
      ['watch k', 'Missing required flag workdir'],
      ['get k extra -w x', 'Unexpected argument: extra'],
      ['stats extra more', 'Unexpected argument: extra'],
      ['regions merge x', `Cannot read id "x": it must be an integer from 1 to ${2 ** 53 - 1}`],
      ['stores drain 0', `Cannot read id "0": it must be an integer from 1 to ${2 ** 53 - 1}`],
      ['redis compat extra', 'Unexpected argument: extra'],
      [
        'put k v -w x --ttl soon',
        '--ttl: Cannot read duration "soon": write a number and a unit: us, ms, s, m (minutes), h or d',
      ],
    ] as const) {
      const { status, stderr } = spawnNokv(line.split(' '), color);
      expect([line, status, stderr.split('\n')[0]]).toEqual([line, 2, `Error: ${message} [NOKV_INVALID]`]);
    }
  });

  it('does the same whatever NODE_ENV says', () => {
    const help = spawnNokv(['--help']);
    expect(spawnNokv(['--help'], { NODE_ENV: 'development' })).toEqual(help);
    expect(spawnNokv(['--help'], { NODE_ENV: 'test' })).toEqual(help);
  });

  it.each(['--help', '--version', 'stats --help'])('loads no command for %s, and little else', (line) => {
    const coverage = temporaryDirectory();
    expect(spawnNokv(line.split(' '), { NODE_V8_COVERAGE: coverage }).status).toBe(0);
    const loaded = readdirSync(coverage).flatMap((name) => filesIn(join(coverage, name)));
    expect(loaded).toContain(join(ROOT, 'bin/run.js'));
    expect(loaded.filter((file) => /\/commands\/|node_modules/.test(file))).toEqual([]);
    const bytes = loaded.reduce((sum, file) => sum + statSync(file).size, 0);
    expect(bytes).toBeLessThan(450_000);
  });
});

/** Returns the project files that a process has loaded, according to V8's coverage. */
function filesIn(coverage: string): string[] {
  const { result } = JSON.parse(readFileSync(coverage, 'utf8')) as { result: { url: string }[] };
  return result.filter(({ url }) => url.startsWith('file:')).map(({ url }) => fileURLToPath(url));
}

describe('oclif.manifest.json', () => {
  it('has the version of the package', () => {
    expect(manifest.version).toBe(pjson.version);
  });

  it('has a summary, two examples and a NOKV_ variable for every flag of every command', () => {
    for (const [id, command] of Object.entries(manifest.commands)) {
      if (FOREIGN.test(id)) continue;
      expect(command.summary, id).toMatch(/\w/);
      expect(command.examples?.length, `${id}: examples`).toBeGreaterThanOrEqual(2);
      for (const [name, flag] of Object.entries(command.flags)) {
        expect(flag.env, `${id} --${name}`).toMatch(/^NOKV_[A-Z0-9_]+$/);
        expect(flag.description, `${id} --${name}`).toMatch(/\w/);
      }
    }
  });
});

describe('bin/dev.js', () => {
  it('runs src, not what an earlier build left', () => {
    const project = temporaryDirectory();
    for (const name of ['bin', 'scripts', 'src', 'package.json', 'tsconfig.json']) {
      cpSync(join(ROOT, name), join(project, name), { recursive: true });
    }
    mkdirSync(join(project, 'src/commands'), { recursive: true });
    symlinkSync(join(ROOT, 'node_modules'), join(project, 'node_modules'));
    const say = (text: string): void => {
      const source = `import { Command } from '@oclif/core/command';
          export default class Hello extends Command {
            override async run() { await this.parse(Hello); this.log('${text}'); }
          }`;
      writeFileSync(join(project, 'src/commands/hello.ts'), source);
    };
    for (const text of ['first', 'second']) {
      say(text);
      expect(runNode([join(project, 'bin/dev.js'), 'hello'])).toEqual({
        status: 0,
        stdout: `${text}\n`,
        stderr: '',
      });
    }
  });
});
