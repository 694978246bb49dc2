/** What bundlers load for `import 'nokv/client'`. index.mjs explains the detour. */
export * from '#client';
