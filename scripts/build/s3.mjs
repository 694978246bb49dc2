/**
 * The AWS SDK: src/env/s3/sdk.ts and all it needs, as one module that takes the place of that file. It is bundled
 * separately because only the SDK's ES modules can be tree-shaken, and they need other resolution rules than the other
 * packages.
 */

import { build } from 'esbuild';
import { NODE_TARGET } from '../lib/node-version.mjs';
import { builtinsOfProcess } from './worker.mjs';

const ENTRY = /[\\/]src[\\/]env[\\/]s3[\\/]sdk\.ts$/;

/** The modules of the SDK that are left out, each with its replacement. */
const REPLACED = [
  // nokv passes explicit credentials and a region. Without these two modules, no setting can make it contact instance
  // metadata.
  [
    /credential-provider-node[\\/]dist-es[\\/]index\.js$/,
    `export const defaultProvider = () => () => Promise.reject(new Error('No credentials were given'));`,
  ],
  [/[\\/]getInstanceMetadataRegion\.js$/, 'export const getInstanceMetadataRegion = async () => undefined;'],
  // It would apply the settings in ~/.aws/config and ~/.aws/credentials, and throw for a user without a home directory.
  [
    /[\\/]loadSharedConfigFiles\.js$/,
    `export const CONFIG_PREFIX_SEPARATOR = '.';
    export const loadSharedConfigFiles = async () => ({ configFile: {}, credentialsFile: {} });`,
  ],
  // It would warn about the Node versions of future SDKs, which do not concern a bundled one.
  [
    /@aws-sdk[\\/]core[\\/].*[\\/]emitWarningIfUnsupportedVersion\.js$/,
    'export const state = {}; export const emitWarningIfUnsupportedVersion = () => {};',
  ],
  // It would define a global variable in the application.
  [
    /lambda-invoke-store[\\/]dist-es[\\/]invoke-store\.js$/,
    'export const InvokeStore = { getInstanceAsync: async () => undefined };',
  ],
];

/** Returns the module's text, and what esbuild says of its inputs. */
export async function buildS3(root) {
  const unmatched = new Set(REPLACED.map(([filter]) => filter));
  const replacements = {
    name: 'replacements',
    setup(builder) {
      for (const [filter, contents] of REPLACED) {
        builder.onLoad({ filter }, () => {
          unmatched.delete(filter);
          return { contents };
        });
      }
    },
  };
  const { outputFiles, metafile } = await build({
    absWorkingDir: root,
    entryPoints: ['src/env/s3/sdk.ts'],
    outfile: 'sdk.js',
    write: false,
    metafile: true,
    bundle: true,
    format: 'esm',
    platform: 'node',
    target: NODE_TARGET,
    mainFields: ['module', 'main'],
    conditions: ['module'],
    minifySyntax: true,
    legalComments: 'none',
    plugins: [builtinsOfProcess, replacements],
    logLevel: 'warning',
  });
  if (unmatched.size > 0) throw new Error(`The AWS SDK no longer has ${[...unmatched].join(', ')}`);
  // esbuild attributes a replacement to the file that it replaces, which would list a package whose code is not in the
  // build.
  const { inputs } = metafile.outputs['sdk.js'];
  for (const path of Object.keys(inputs)) if (REPLACED.some(([filter]) => filter.test(path))) delete inputs[path];
  return { code: outputFiles[0].text, metafile };
}

/** A plugin that gives a bundle the prebuilt SDK. */
export function embedS3(code) {
  return {
    name: 'embed-s3',
    setup(builder) {
      builder.onLoad({ filter: ENTRY }, () => ({ contents: code, loader: 'js' }));
    },
  };
}
