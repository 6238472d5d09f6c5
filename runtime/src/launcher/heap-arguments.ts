/** How V8 treats the heap of the data process, which is read when a process starts. What the user says goes before. */
const FLAGS = {
  // Batches of the log are memory that V8 counts as its own, beside a small heap. From its defaults it would look
  // through all of the heap twice a second under load, and every request would wait for that.
  'initial-old-space-size': '--initial-old-space-size=64',
  // What a change of leader needs runs seldom, and would be compiled again while all writes wait.
  'flush-bytecode': '--no-flush-bytecode',
};

/** Arguments for Node, beside those that this process has. */
export function heapArguments(
  own: readonly string[],
  nodeOptions: string | undefined,
): readonly string[] {
  const given = [...own, nodeOptions].join(' ');
  return Object.entries(FLAGS).flatMap(([name, flag]) => (given.includes(name) ? [] : [flag]));
}
