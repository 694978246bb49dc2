/**
 * Writes dist/nokv.cdx.json, the software bill of materials (SBOM) in the format CycloneDX 1.5. Vulnerability scanners need it, because
 * bundled packages appear in no user's lock file. It omits the optional serial number and timestamp, so that builds are reproducible.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';

/**
 * @param {string} root
 * @param {import('./bundled-packages.mjs').Manifest} pjson
 * @param {import('./bundled-packages.mjs').BundledPackage[]} packages
 */
export function writeSbom(root, pjson, packages) {
  const sbom = {
    $schema: 'http://cyclonedx.org/schema/bom-1.5.schema.json',
    bomFormat: 'CycloneDX',
    specVersion: '1.5',
    version: 1,
    metadata: { component: componentOf(pjson) },
    components: packages.map(({ manifest }) => componentOf(manifest)),
  };
  writeFileSync(join(root, 'dist', 'nokv.cdx.json'), `${JSON.stringify(sbom, null, 2)}\n`);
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
