/** Proposes smaller scripts, with the largest reductions first. The shrinker skips those that are not valid. */
const GAP = / ?\+[\d.s]*$/;

export function* smallerScripts(script: string): Iterable<string> {
  const [settings = '', ...items] = script.split(';').map((part) => part.trim());
  const join = (kept: readonly string[], head = settings): string =>
    [head, ...kept].join('; ').replace(GAP, '');
  for (let size = items.length; size >= 1; size = Math.floor(size / 2)) {
    for (let at = items.length - size; at >= 0; at -= size) yield join(items.toSpliced(at, size));
  }
  for (const [whole, name, count] of settings.matchAll(/(sets|replicas|routers)=(\d+)/g))
    yield join(items, settings.replace(whole, `${name}=${Number(count) - 1}`));
  for (const [at, item] of items.entries()) {
    const shorter = item.replace(/ ([\d.]+)s/, (whole, seconds) =>
      Number(seconds) < 2 ? whole : ` ${Math.floor(Number(seconds) / 2)}s`,
    );
    for (const simpler of [item.replace(GAP, ''), shorter, item.replace(/ @[\w-]+/, '')])
      if (simpler !== item) yield join(items.with(at, simpler));
  }
}
