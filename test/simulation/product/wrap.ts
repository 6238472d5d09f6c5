/** Wraps a method for all objects of a class, and returns what restores it. */
export function wrap<Owner, Name extends keyof Owner>(
  prototype: Owner,
  name: Name,
  wrapped: (original: Owner[Name]) => Owner[Name],
): () => void {
  const original = prototype[name];
  prototype[name] = wrapped(original);
  return () => {
    prototype[name] = original;
  };
}
