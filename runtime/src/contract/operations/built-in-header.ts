/**
 * A request with this header, whatever its value, asks for Tonearm's own operation where a role has a route at the same
 * path. The path stays the same, so the request also suits an instance that does not know the header.
 */
export const BUILT_IN_HEADER = 'tonearm-built-in';
