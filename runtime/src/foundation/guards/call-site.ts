import { fileURLToPath } from 'node:url';
import { getCallSites } from 'node:util';

const RUNTIME_URL = new URL('../../', import.meta.url).href;
const FRAMES_MAX = 40;

/**
 * Returns the file and line of the application code that called the runtime. It walks the stack, so keep it off hot
 * paths.
 */
export function applicationCallSite(): string | undefined {
  const site = getCallSites(FRAMES_MAX).find(
    ({ scriptName }) =>
      scriptName !== '' && !scriptName.startsWith('node:') && !scriptName.startsWith(RUNTIME_URL),
  );
  if (site === undefined) return undefined;
  const { scriptName, lineNumber } = site;
  return `${scriptName.startsWith('file:') ? fileURLToPath(scriptName) : scriptName}:${lineNumber}`;
}

/** Returns whether a stack has frames of the runtime, and none of the application or its dependencies. */
export function isOnlyInRuntime(stack: string): boolean {
  const frames = stack.split('\n').filter((line) => /^\s+at .*:\d+:\d+\)?$/.test(line));
  const files = frames.filter((frame) => !/[ (]node:/.test(frame));
  const isOwn = (frame: string): boolean =>
    frame.includes(RUNTIME_URL) || frame.includes(fileURLToPath(RUNTIME_URL));
  return files.length > 0 && files.every(isOwn);
}
