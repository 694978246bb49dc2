/**
 * Writes dist/nokv.cdx.json, the software bill of materials (SBOM) in the format CycloneDX 1.5. Vulnerability scanners
 * need it, because bundled packages appear in no user's lock file. Builds are reproducible, so the file has no
 * timestamp, and its serial number is a hash.
 */

import { createHash } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';

/**
 * @param {string} root
 * @param {import('./bundled-packages.mjs').Manifest} pjson
 * @param {import('./bundled-packages.mjs').BundledPackage[]} packages
 */
export function writeSbom(root, pjson, packages) {
  const content = {
    metadata: { component: componentOf(pjson) },
    components: packages.map(({ manifest }) => componentOf(manifest)),
  };
  const sbom = {
    $schema: 'http://cyclonedx.org/schema/bom-1.5.schema.json',
    bomFormat: 'CycloneDX',
    specVersion: '1.5',
    serialNumber: serialNumberOf(JSON.stringify(content)),
    version: 1,
    ...content,
  };
  writeFileSync(join(root, 'dist', 'nokv.cdx.json'), `${JSON.stringify(sbom, null, 2)}\n`);
}

/**
 * Returns a hash in the layout of a UUID of version 5. The serial number is optional in CycloneDX, but some tools
 * refuse a file without it.
 * @param {string} content
 */
function serialNumberOf(content) {
  const hex = createHash('sha1').update(content).digest('hex');
  return hex.replace(/(.{8})(.{4}).(.{3}).(.{3})(.{12}).*/, 'urn:uuid:$1-$2-5$3-8$4-$5');
}

/** @param {import('./bundled-packages.mjs').Manifest} manifest */
function componentOf({ name, version, license }) {
  // Scanners identify a package by this URL, in which the @ of a scope is percent-encoded.
  const purl = `pkg:npm/${name.split('/').map(encodeURIComponent).join('/')}@${encodeURIComponent(version)}`;
  return {
    type: 'library',
    'bom-ref': purl,
    name,
    version,
    licenses: [{ expression: license }],
    purl,
  };
}
