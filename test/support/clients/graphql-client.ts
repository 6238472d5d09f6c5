/** Sends requests to the GraphQL admin API. */
import assert from 'node:assert/strict';
import { COOKIE } from '../../../runtime/src/testing/one-instance.ts';

export interface GraphqlAnswer<Data> {
  readonly status: number;
  readonly data?: Data;
  readonly errors?: readonly {
    readonly message: string;
    readonly extensions: { readonly code: string; readonly field?: string };
  }[];
}

export class GraphqlClient {
  readonly #url: string;
  readonly #headers: Record<string, string>;

  /** @param credentials Either `user:password`, or an empty string for none. */
  constructor(url: string, credentials = `admin:${COOKIE}`) {
    this.#url = url;
    this.#headers = credentials === '' ? {} : { authorization: `Basic ${btoa(credentials)}` };
  }

  async send<Data>(query: string, variables?: object): Promise<GraphqlAnswer<Data>> {
    const response = await fetch(`${this.#url}/admin/api`, {
      method: 'POST',
      headers: { ...this.#headers, 'content-type': 'application/json' },
      body: JSON.stringify({ query, variables }),
      signal: AbortSignal.timeout(60_000),
    });
    return { status: response.status, ...((await response.json()) as object) };
  }

  /** Returns the data of a request that must succeed. */
  async run<Data>(query: string, variables?: object): Promise<Data> {
    const { data, errors } = await this.send<Data>(query, variables);
    assert.deepEqual(errors, undefined);
    return data as Data;
  }

  /** Returns the first error of a request that must fail. */
  async fail(query: string): Promise<{ code: string; message: string; field?: string }> {
    const [error] = (await this.send(query)).errors ?? [];
    assert.ok(error, `${query.slice(0, 200)} did not fail`);
    return { message: error.message, ...error.extensions };
  }
}
