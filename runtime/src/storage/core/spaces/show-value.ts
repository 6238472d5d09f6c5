/** What somebody has given, for a message: as JSON, which by itself throws for whole numbers beyond 2^53. */
export function showValue(value: unknown): string {
  if (typeof value === 'bigint') return value.toString();
  if (Array.isArray(value)) return `[${value.map(showValue).join(',')}]`;
  return JSON.stringify(value, (_key, item: unknown) =>
    typeof item === 'bigint' ? item.toString() : item,
  );
}
