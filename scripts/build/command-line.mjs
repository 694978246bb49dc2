/**
 * Describes the bundle of the command line, which has one entry per command. The bundle includes oclif, because an
 * unbundled start takes twice as long. It also writes oclif.manifest.json, which holds the help texts so that listing
 * the commands loads none of them.
 */

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Plugin } from '@oclif/core/config';
import { build } from 'esbuild';
import { NODE_TARGET } from '../lib/node-version.mjs';
import { filesBelow } from './files.mjs';

/** Returns the entry points: the main program and each command. */
export function commandLineEntries(root) {
  const plugin = (name, file) => join(root, 'node_modules', '@oclif', name, 'lib', file);
  const autocomplete = (name) => plugin('plugin-autocomplete', `commands/autocomplete/${name}.js`);
  const entries = {
    run: 'src/cli/run.ts',
    'hooks/command-not-found': 'src/cli/help/command-not-found.ts',
    help: 'src/cli/help/help.ts',
    'commands/help': plugin('plugin-help', 'commands/help.js'),
    'commands/autocomplete/index': autocomplete('index'),
    'commands/autocomplete/create': autocomplete('create'),
    'commands/autocomplete/script': autocomplete('script'),
  };
  for (const file of filesBelow(root, 'src/commands')) {
    if (file.endsWith('.ts')) entries[file.slice('src/'.length, -'.ts'.length)] = file;
  }
  return entries;
}

/** Defines the globals that CommonJS code expects inside an ES module. Doing that with imports would cost 3 ms. */
const BANNER = [
  `const require = process.getBuiltinModule('node:module').createRequire(import.meta.url);`,
  `const __filename = import.meta.filename;`,
  `const __dirname = import.meta.dirname;`,
].join('\n');

/**
 * Removes the code with which oclif searches for commands and plugins without a manifest. It never runs, and takes 5 ms
 * to load.
 */
const withoutSearch = {
  name: 'without-search',
  setup(builder) {
    const filter = /^(tinyglobby|minimatch)$/;
    builder.onResolve({ filter }, ({ path }) => ({ path, namespace: 'without-search' }));
    builder.onLoad({ filter, namespace: 'without-search' }, () => ({
      contents: `exports.glob = exports.minimatch = () => {
        throw new Error('Cannot find commands: oclif.manifest.json is missing; run npm run build');
      };`,
    }));
  },
};

/**
 * Replaces imports of node:process with the global, which is the same object. The import reads every property to list
 * its exports, including stdin, and that makes a pipe on stdin non-blocking for every process that shares it, such as a
 * shell loop.
 */
const globalProcess = {
  name: 'global-process',
  setup(builder) {
    const filter = /^(node:)?process$/;
    builder.onResolve({ filter }, () => ({ path: 'process', namespace: 'global-process' }));
    builder.onLoad({ filter, namespace: 'global-process' }, () => ({
      contents: 'module.exports = globalThis.process;',
    }));
  },
};

/**
 * Replaces ejs with a plain lookup. oclif's texts contain only names such as `<%= config.bin %>`, but ejs compiles each
 * text, which costs 13 ms for --help.
 */
const plainTemplates = {
  name: 'plain-templates',
  setup(builder) {
    builder.onResolve({ filter: /^ejs$/ }, ({ path }) => ({ path, namespace: 'plain-templates' }));
    builder.onLoad({ filter: /^ejs$/, namespace: 'plain-templates' }, () => ({
      contents: `exports.render = (text, context) => text.replace(/<%(.*?)%>/gs, (tag, inner) => {
        const path = /^= *([a-z]+(?:\\.[a-z]+)*) *$/i.exec(inner)?.[1];
        const value = path?.split('.').reduce((object, name) => object?.[name], context);
        if (value === undefined) throw new Error('Cannot show ' + tag + ' in a text of the help');
        return value;
      });`,
    }));
  },
};

/** Avoids localeCompare, whose first call spends 11 ms loading collations that command names do not need. */
const withoutCollation = {
  name: 'without-collation',
  setup(builder) {
    builder.onLoad({ filter: /@oclif[\\/]core[\\/]lib[\\/]config[\\/]plugin\.js$/ }, ({ path }) => {
      const text = readFileSync(path, 'utf8');
      const contents = text.replace('a.id.localeCompare(b.id)', '(a.id < b.id ? -1 : 1)');
      if (contents === text) throw new Error(`${path} sorts its commands in another way`);
      return { contents, loader: 'js' };
    });
  },
};

/**
 * Under a user id that the passwd file does not list, as with `docker run --user`, `os.userInfo()` throws, and so does
 * `os.homedir()` without HOME. oclif and its packages call both at every start. They accept empty results, and then use
 * the temporary directory.
 */
const withoutPasswdEntry = {
  name: 'without-passwd-entry',
  setup(builder) {
    const namespace = 'without-passwd-entry';
    builder.onResolve({ filter: /^(node:)?os$/ }, ({ importer }) =>
      /[\\/]node_modules[\\/]/.test(importer.slice(builder.initialOptions.absWorkingDir.length))
        ? { path: 'os', namespace }
        : undefined,
    );
    builder.onLoad({ filter: /^os$/, namespace }, () => ({
      contents: `const os = process.getBuiltinModule('node:os');
        const orElse = (call, fallback) => (...args) => { try { return call(...args); } catch { return fallback; } };
        module.exports = { ...os, homedir: orElse(os.homedir, ''), userInfo: orElse(os.userInfo, {}) };`,
    }));
  },
};

/**
 * Removes oclif's search for the user's shell, which starts PowerShell twice for each command on Windows. The result is
 * only the default of `nokv autocomplete`, which does not support cmd.exe.
 */
const withoutShellSearch = {
  name: 'without-shell-search',
  setup(builder) {
    builder.onLoad({ filter: /@oclif[\\/]core[\\/]lib[\\/]util[\\/]os\.js$/ }, ({ path }) => {
      const text = readFileSync(path, 'utf8');
      const contents = text.replace('await determineWindowsShell()', `'powershell'`);
      if (contents === text) throw new Error(`${path} finds the shell in another way`);
      return { contents, loader: 'js' };
    });
  },
};

/** Leaves out the prompts that `nokv` never shows. The one for an editor alone has 660 KB of character sets. */
const onlyConfirmPrompt = {
  name: 'only-confirm-prompt',
  setup(builder) {
    builder.onLoad({ filter: /@inquirer[\\/]prompts[\\/].*index\.js$/ }, () => ({
      contents: `export { default as confirm } from '@inquirer/confirm';`,
    }));
  },
};

/** Returns `plugins`, together with those that adapt oclif and its packages. */
export function commandLinePlugins(plugins) {
  return [
    withoutPasswdEntry,
    ...plugins,
    withoutSearch,
    globalProcess,
    plainTemplates,
    withoutCollation,
    withoutShellSearch,
    onlyConfirmPrompt,
  ];
}

/** Writes dist/bundle for development. That is quicker than the build of node.mjs, and has source maps. */
export async function buildCommandLine(root, { plugins, ...options }) {
  await build({
    absWorkingDir: root,
    entryPoints: commandLineEntries(root),
    outdir: 'dist/bundle',
    chunkNames: 'chunk-[hash]',
    bundle: true,
    splitting: true,
    format: 'esm',
    platform: 'node',
    target: NODE_TARGET,
    legalComments: 'none',
    sourcemap: true,
    sourcesContent: false,
    banner: { js: BANNER },
    plugins: commandLinePlugins(plugins),
    logLevel: 'warning',
    ...options,
  });
}

/** Loads every command of the bundle, and writes its metadata to the manifest. */
export async function writeManifest(root) {
  const plugin = new Plugin({
    root,
    isRoot: true,
    ignoreManifest: true,
    errorOnManifestCreate: true,
    respectNoCacheDefault: true,
  });
  await plugin.load();
  // Commands come in the order in which the disk lists them; the tracked file must not depend on that.
  const { commands, ...rest } = plugin.manifest;
  const sorted = Object.fromEntries(Object.entries(commands).sort(([a], [b]) => (a < b ? -1 : 1)));
  const manifestFile = join(root, 'oclif.manifest.json');
  const text = `${JSON.stringify({ commands: sorted, ...rest }, null, 2)}\n`;
  if (!existsSync(manifestFile) || readFileSync(manifestFile, 'utf8') !== text) {
    writeFileSync(manifestFile, text);
  }
}
