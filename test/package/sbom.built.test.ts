/** The bill of materials names exactly the packages that the build contains. */

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { ROOT } from '../commands/support/spawn.js';

interface Package {
  readonly name: string;
  readonly version: string;
}

const textOf = (path: string): string => readFileSync(join(ROOT, path), 'utf8');
const packageAt = (folder: string): Package => JSON.parse(textOf(`${folder}/package.json`)) as Package;
const labelOf = ({ name, version }: Package): string => `${name} ${version}`;

const { components, ...header } = JSON.parse(textOf('dist/nokv.cdx.json')) as {
  components: Package[];
};
const listed = components.map(labelOf);

function apacheComponent(folder: string, encodedName: string): object {
  const { name, version } = packageAt(folder);
  const purl = `pkg:npm/${encodedName}@${version}`;
  return {
    type: 'library',
    'bom-ref': purl,
    name,
    version,
    licenses: [{ expression: 'Apache-2.0' }],
    purl,
  };
}

it('is reproducible: it has no timestamp, and its packages are sorted', () => {
  expect(header).toEqual({
    $schema: 'http://cyclonedx.org/schema/bom-1.5.schema.json',
    bomFormat: 'CycloneDX',
    specVersion: '1.5',
    serialNumber: expect.stringMatching(/^urn:uuid:[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/),
    version: 1,
    metadata: { component: apacheComponent('.', 'nokv') },
  });
  expect(listed).toEqual([...new Set(listed)].sort());
});

it('lists every version of each package in the chunks that Node runs', () => {
  const folders = new Set(textOf('dist/chunks.json').match(/(?<=")(node_modules\/(@[^/]+\/)?[^/]+\/)+/g));
  expect(folders.size).toBeGreaterThan(50);
  const bundled = [...folders].map(packageAt).map(labelOf);
  expect(bundled.filter((label) => !listed.includes(label))).toEqual([]);
});

it('lists the AWS SDK, which is bundled separately, with the scope encoded in its package URL', () => {
  expect(components).toContainEqual(apacheComponent('node_modules/@aws-sdk/client-s3', '%40aws-sdk/client-s3'));
});

it('omits development tools, native add-ons and the packages that the build replaces', () => {
  const absent = ['typescript', 'fs-native-extensions', 'ejs', '@aws-sdk/credential-provider-node'];
  expect(components.filter(({ name }) => absent.includes(name))).toEqual([]);
});

it('lists the same packages as the licence notices', () => {
  expect(textOf('dist/THIRD-PARTY-NOTICES.txt').match(/^.+(?=\nLicence: )/gm)).toEqual(listed);
});
