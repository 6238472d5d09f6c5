/**
 * Lets expected errors do without stack frames where nobody reads them. Capturing the frames costs about as much as a whole
 * call, and formatting them several times more.
 */

interface Framing {
  omitsExpected: boolean;
  /** The value of `Error.stackTraceLimit` to restore, while an error is being created without frames. */
  savedLimit: number | undefined;
  readonly frameless: WeakSet<Error>;
}

/** All bundles of a process share this, as they share the classes of errors. */
const framing = {
  omitsExpected: false,
  savedLimit: undefined,
  frameless: new WeakSet(),
} as Framing;

/** Calls `work`, during which expected errors get no frames if `omits` is true, and get them otherwise. */
export function omittingFrames<T>(omits: boolean, work: () => T): T {
  const outer = framing.omitsExpected;
  framing.omitsExpected = omits;
  try {
    return work();
  } finally {
    framing.omitsExpected = outer;
    // The watchdog or a stack overflow can end a constructor before it has restored the limit.
    resumeCapture();
  }
}

/** A constructor calls this before `super`, and passes the result to `endError` afterwards. */
export function beginError(isExpected: boolean): boolean {
  const isFrameless = isExpected && framing.omitsExpected;
  if (isFrameless) suspendCapture();
  return isFrameless;
}

export function endError(error: Error, isFrameless: boolean): void {
  if (!isFrameless) return;
  resumeCapture();
  error.stack = `${error.name}: ${error.message}`;
  framing.frameless.add(error);
}

/** Gives an error that has no frames those of the current code. After an `await`, V8 lists the waiting async functions. */
export function addMissingFrames(error: Error): void {
  if (framing.frameless.delete(error)) Error.captureStackTrace(error, addMissingFrames);
}

export function replaceStack(error: Error, stack: string): void {
  framing.frameless.delete(error);
  error.stack = stack;
}

/** Returns a copy with the same class, message, cause, stack and enumerable properties. */
export function copyError<Failure extends Error>(error: Failure): Failure {
  const { message, cause } = error;
  suspendCapture();
  const copy = new Error(message, { cause });
  resumeCapture();
  if (framing.frameless.has(error)) {
    framing.frameless.add(copy);
    Object.assign(copy, { stack: error.stack });
  } else shareStack(error, copy);
  // The class comes last, because its getters would reject the assignments.
  return Object.setPrototypeOf(
    Object.assign(copy, error),
    Object.getPrototypeOf(error) as object,
  ) as Failure;
}

/** V8 formats a stack when it is first read, so the copy reads it only when asked. */
function shareStack(original: Error, copy: Error): void {
  Object.defineProperty(copy, 'stack', {
    get: () => original.stack,
    set: (value: unknown) => Object.defineProperty(copy, 'stack', { value, writable: true }),
  });
}

/** With a limit of 0, V8 would still begin to walk the stack. An assignment would throw under `--frozen-intrinsics`. */
function suspendCapture(): void {
  framing.savedLimit ??= Error.stackTraceLimit;
  Reflect.set(Error, 'stackTraceLimit', undefined);
}

function resumeCapture(): void {
  if (framing.savedLimit === undefined) return;
  Reflect.set(Error, 'stackTraceLimit', framing.savedLimit);
  framing.savedLimit = undefined;
}
