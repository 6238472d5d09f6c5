/// <reference lib="dom" />
import { connect } from '@tonearm/runtime/browser';
import type { boardApi } from '../roles/web.ts';

/** Logging in or out reloads the page, so that nothing of the previous user remains. */
export const token = sessionStorage.getItem('token') ?? undefined;
export const api = connect<typeof boardApi>('/api', { token });

/** Resolves with the reason if the login fails. */
export async function logIn(form: FormData): Promise<string | undefined> {
  try {
    const response = await fetch('/log-in', {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ user: form.get('user'), password: form.get('password') }),
    });
    const body = (await response.json()) as { token: string; message: string };
    if (!response.ok) return body.message;
    sessionStorage.setItem('token', body.token);
    location.reload();
    return undefined;
  } catch {
    return 'The server cannot be reached.';
  }
}

export function logOut(): void {
  sessionStorage.removeItem('token');
  location.reload();
}
