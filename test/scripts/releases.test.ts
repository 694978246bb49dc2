/** Compares the list of releases with the package, the manual and the git history. */

import { execFileSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { expect, it } from 'vitest';
import { RELEASES } from '../../scripts/lib/releases.mjs';
import { VERSIONS } from '../../src/base/features.js';
import { read } from '../docs/markdown.js';
import { hasRelease } from './has-release.js';

const versionIn = (json: string): string => (JSON.parse(json) as { version: string }).version;
const VERSION = versionIn(read('package.json'));

it('the package has a version that no release has or reports', () => {
  expect(RELEASES.flatMap(({ version, reports }) => [version, reports])).not.toContain(VERSION);
});

it.each([
  ['CHANGELOG.md', /^[^]*?\n## (.*)/g],
  ['src/base/version.ts', /PACKAGE_VERSION = '(.*)'/g],
  ['package-lock.json', /"name": "nokv",\s+"version": "(.*)"/g],
  ['oclif.manifest.json', /^ {2}"version": "(.*)"/gm],
  ['deploy/kubernetes/kustomization.yaml', /newTag: (\S+)/g],
  ['docs/operations/deployment.md', /nokv-(\d\S*)\.tgz/g],
  ['README.md', /nokv-(\d\S*)\.tgz/g],
  ['docs/start/embedded.md', /nokv-(\d\S*)\.tgz/g],
])('%s names the version of the package', (file, pattern) => {
  const named = Array.from(read(file).matchAll(pattern), ([, version]) => version);
  expect([...new Set(named)]).toEqual([VERSION]);
});

it('the table of versions lists the package and all releases', () => {
  const [table = ''] = /^\| Release \|[^]*?(?=\n\n)/m.exec(read('docs/operations/upgrading.md')) ?? [];
  const rows = table
    .split('\n')
    .slice(2)
    .map((line) => {
      const [, version, commit, reports] = line.replaceAll(/[ `]/g, '').split('|');
      return { version, commit, reports, clusterVersion: Number(/(\d+) \|$/.exec(line)?.[1] ?? 0) };
    });
  expect(rows).toEqual([
    { version: VERSION, commit: '', reports: VERSION, clusterVersion: VERSIONS.cluster.newest },
    ...RELEASES,
  ]);
});

it.runIf(hasRelease('0.1'))('each released commit reports the listed version', () => {
  for (const { commit, reports } of RELEASES) {
    const options = { cwd: import.meta.dirname, encoding: 'utf8' } as const;
    const json = execFileSync('git', ['show', `${commit}:package.json`], options);
    expect(versionIn(json), commit).toBe(reports);
  }
});

it('each release has its golden files', () => {
  const names = readdirSync(new URL('../engine/golden/releases', import.meta.url));
  expect(names.sort()).toEqual(RELEASES.map(({ version }) => `${version}.br`).sort());
});
