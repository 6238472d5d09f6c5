/**
 * Returns a promise that rejects with a caught value. A hot function uses it in a `catch` instead of being `async`,
 * which would add a promise to every call.
 */
export async function rejected(error: unknown): Promise<never> {
  throw error;
}
