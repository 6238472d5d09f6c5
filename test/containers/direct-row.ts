/** Reads and writes the name of one employee at a chosen storage, without a router, as a direct client does. */
import { key, requestType } from '../../runtime/src/net/core/iproto/protocol.ts';
import type { Value } from '../../runtime/src/net/core/values/values.ts';
import { call } from '../support/clients/crud-calls.ts';
import type { ContainerInstance } from './container-cluster.ts';

const SPACE = 'employee';
const NAME_FIELD = 2;
const TIMEOUT_SECONDS = 3;

export class DirectRow {
  readonly #id: string;

  constructor(id: string) {
    this.#id = id;
  }

  /** Reads with crud's default options, which promise the leader's value. */
  async read(at: ContainerInstance): Promise<unknown> {
    return (await this.#crud(at, 'get', this.#id))[0]?.[NAME_FIELD];
  }

  async write(at: ContainerInstance, name: string): Promise<void> {
    await this.#crud(at, 'replace', [null, this.#id, name, 'Delivery', 'Developer', 0]);
  }

  /** Sends a plain request, which the instance does not route to another. */
  async update(at: ContainerInstance, name: string): Promise<void> {
    await at.withClient((client) =>
      client.request(requestType.UPDATE, [
        [key.SPACE_NAME, SPACE],
        [key.INDEX_ID, 0],
        [key.KEY, [this.#id]],
        [key.TUPLE, [['=', NAME_FIELD, name]]],
      ]),
    );
  }

  async #crud(at: ContainerInstance, method: string, argument: Value): Promise<Value[][]> {
    const [result, error = null] = await at.withClient((client) =>
      call(client, `crud.${method}`, SPACE, argument, { timeout: TIMEOUT_SECONDS }),
    );
    if (error !== null) throw new Error(`crud.${method} at ${at.name}: ${JSON.stringify(error)}`);
    return (result as { rows: Value[][] }).rows;
  }
}
