/// <reference lib="dom" />
/** Runs in the browser. It imports only the type of the API, and none of the server's code. */
import { ApiError, connect } from '@tonearm/runtime/browser';
import type { customerApi } from '../roles/storefront.ts';

const money = new Intl.NumberFormat('en', { style: 'currency', currency: 'EUR' });

const token = sessionStorage.getItem('token');
if (token === null) showLogin();
else showAccount(token);

function showLogin(): void {
  element('login').hidden = false;
  show('notice', sessionStorage.getItem('notice') ?? '');
  onSubmit('login', async (field, path) => {
    const response = await fetch(path, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ name: field('name'), password: field('password') }),
    });
    const answer = (await response.json()) as { token: string; message: string };
    if (!response.ok) throw new Error(answer.message);
    sessionStorage.setItem('token', answer.token);
    location.reload();
  });
}

function showAccount(token: string): void {
  const api = connect<typeof customerApi>('/api', { token });
  const options = {
    onStale: () => show('notice', 'Reconnecting…'),
    onError: ({ code, message }: ApiError) =>
      code === 'UNAUTHORIZED' ? logOut('Your login has expired.') : show('notice', message),
  };
  element('account').hidden = false;
  element('log-out').addEventListener('click', () => logOut(''));

  api.account.watch(
    {},
    ({ name, balance }) => {
      show('notice', '');
      show('name', name);
      show('balance', money.format(balance / 100));
    },
    options,
  );
  api.listOrders.watch(
    { first: 10 },
    ({ rows }) => {
      const items = rows.map(({ number, lines, total }) => {
        const item = document.createElement('li');
        const products = lines.map(({ quantity, sku }) => `${quantity} × ${sku}`).join(', ');
        item.textContent = `Order ${number}: ${products}, ${money.format(total / 100)}`;
        return item;
      });
      element('orders').replaceChildren(...items);
    },
    options,
  );

  onSubmit('transfer', (field) =>
    api.transfer({ to: field('to'), amount: Math.round(100 * Number(field('amount'))) }),
  );
  onSubmit('buy', (_field, sku) => api.checkout({ items: [{ sku, quantity: 1 }] }));
}

/** Reloading the page also stops its watches. */
function logOut(notice: string): void {
  sessionStorage.removeItem('token');
  sessionStorage.setItem('notice', notice);
  location.reload();
}

/** `send` gets a reader for the form's fields, and the value of the button that was pressed. */
function onSubmit(
  id: string,
  send: (field: (name: string) => string, button: string) => Promise<unknown>,
): void {
  const form = element(id) as HTMLFormElement;
  const field = (name: string): string => (form.elements.namedItem(name) as HTMLInputElement).value;
  form.addEventListener('submit', (event) => {
    event.preventDefault();
    show('notice', '');
    // An inert form ignores the second half of a double click.
    form.inert = true;
    send(field, event.submitter?.getAttribute('value') ?? '')
      .then(() => form.reset())
      .catch((error: unknown) => show('notice', explain(error as Error)))
      .finally(() => {
        form.inert = false;
      });
  });
}

function explain(error: Error): string {
  const code = error instanceof ApiError ? error.code : '';
  if (code === 'INSUFFICIENT_FUNDS') return 'You do not have enough money.';
  if (code === 'OUTCOME_UNKNOWN')
    return 'There was no answer. Check your balance before you try again.';
  return error.message;
}

/** `textContent` is never parsed as HTML, so a customer's name cannot inject a script. */
function show(id: string, text: string): void {
  element(id).textContent = text;
}

function element(id: string): HTMLElement {
  const found = document.getElementById(id);
  if (found === null) throw new Error(`The page has no element "${id}".`);
  return found;
}
