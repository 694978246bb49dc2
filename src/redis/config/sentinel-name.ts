/** The valid names of a Sentinel master. Events separate their words with spaces, so a name has none. */

export const SENTINEL_NAME = /^[\w.-]{1,128}$/;
export const SENTINEL_NAME_RULE = '1 to 128 letters, digits, dots, hyphens and underscores';
