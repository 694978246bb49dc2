/** What bundlers load for `import 'nokv/config'`. index.mjs explains the detour. */
export * from '#config';
