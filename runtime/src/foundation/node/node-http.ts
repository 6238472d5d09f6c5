/**
 * Loads `node:http` without importing it. An import evaluates every export, and one of them is a getter that loads
 * fetch, WebSocket and their dependencies, which adds about 100 ms to the start of every process.
 */
export const nodeHttp = process.getBuiltinModule('node:http');
