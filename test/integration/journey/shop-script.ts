/** Runs the script of the tutorial's page without a browser, with the client library that the application serves. */
import assert from 'node:assert/strict';
import { runInNewContext } from 'node:vm';
import type * as Client from '@tonearm/runtime/browser';

export interface ShopPage {
  /** Every value that the page has shown. */
  readonly shown: readonly number[];
  buy(): Promise<void>;
  close(): void;
}

interface Shop {
  readonly buy: unknown;
  readonly stock: { watch(...args: unknown[]): () => void };
}

export async function openShopPage(url: string): Promise<ShopPage> {
  const get = async (path: string): Promise<string> => (await fetch(url + path)).text();
  const [, library = '', script = ''] =
    /import \{ connect \} from '(.+)';([^]*)<\/script>/.exec(await get('/shop')) ??
    assert.fail('The page has no script.');
  const client = (await import(
    `data:text/javascript,${encodeURIComponent(await get(library))}`
  )) as typeof Client;
  const shown: number[] = [];
  const button = { onclick: async (): Promise<void> => {} };
  const output = {
    set value(stock: number) {
      shown.push(stock);
    },
  };
  let stop = (): void => {};
  const connect = (prefix: string): Shop => {
    const { buy, stock } = client.connect(url + prefix) as Shop;
    return { buy, stock: { watch: (...args) => (stop = stock.watch(...args)) } };
  };
  const document = { querySelector: (tag: 'button' | 'output') => ({ button, output })[tag] };
  runInNewContext(script, { connect, document, alert: assert.ifError });
  return { shown, buy: () => button.onclick(), close: () => stop() };
}
