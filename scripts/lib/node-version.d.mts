/** The types of node-version.mjs. */

export const NODE_MAJOR: number;
export const NODE_TARGET: string;
export const NODE_CHECK: string;
