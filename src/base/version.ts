/** The release of this build. It must equal `version` in package.json, which a test checks. */
export const PACKAGE_VERSION = '0.11.0';
