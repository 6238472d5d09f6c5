/**
 * Opens the watches of one API's browsers, within the API's limits. A request lists all watches of its browser, and a
 * browser that wants other watches sends a new request. No router needs to know of another's connections.
 */
import { z } from 'zod';
import type { BrowserFailure, BrowserWatch } from '../../../contract/browser-protocol.ts';
import { parseBody } from '../../../contract/parsing/parse-body.ts';
import type { Clock } from '../../../foundation/clock.ts';
import { ClusterError } from '../../../foundation/errors.ts';
import type { Random } from '../../../foundation/random.ts';
import type { Watch, Watches } from '../../../live/watch.ts';
import type { BrowserApi } from '../../../roles/api/define-browser-api.ts';
import type { Admit, Admitted } from './admission.ts';
import { type OpenWatch, WatchStream } from './watch-stream.ts';

const watchesSchema = z.object({
  watches: z
    .array(
      z.object({
        name: z.string(),
        input: z.unknown().optional(),
      }) satisfies z.ZodType<BrowserWatch>,
    )
    .min(1),
});

export interface WatchServices {
  readonly api: BrowserApi;
  readonly watches: Watches;
  readonly clock: Clock;
  readonly random: Random;
}

export class BrowserWatches {
  readonly #services: WatchServices;
  readonly #streams = new Set<WatchStream>();
  readonly #countsByUser = new Map<string, number>();
  #isClosed = false;

  constructor(services: WatchServices) {
    this.#services = services;
  }

  async open(
    admit: Admit,
    body: unknown,
    describe: (thrown: unknown) => BrowserFailure,
  ): Promise<WatchStream> {
    const { api, clock, random } = this.#services;
    const { heartbeatMs, connectionMs, watchesPerConnection } = api.limits;
    const asked = parseBody(watchesSchema, body).watches;
    // The lifetimes vary, so that browsers that have connected together do not all come back together.
    let endsAtMs = clock.wallMs() + connectionMs * (1 - random.fraction() / 4);
    const watches: OpenWatch[] = [];
    for (const { name, input } of asked.slice(0, watchesPerConnection)) {
      try {
        const admitted = await admit(name, input);
        endsAtMs = Math.min(endsAtMs, 1000 * (admitted.endUser?.exp ?? Infinity));
        watches.push((onUpdate) => this.#openCounted(admitted, onUpdate));
      } catch (thrown) {
        // The browser sends the request again if the check itself has failed, for example at an identity provider.
        if (!(thrown instanceof ClusterError) || thrown.status >= 500) throw thrown;
        watches.push(refuse(thrown));
      }
    }
    if (asked.length > watches.length) {
      const message = `A connection may have ${watchesPerConnection} watches. Stop some, or raise limits.watchesPerConnection.`;
      const tooMany = refuse(new ClusterError('REQUEST_INVALID', { field: 'watches', message }));
      while (watches.length < asked.length) watches.push(tooMany);
    }
    if (this.#isClosed)
      throw new ClusterError('NOT_READY', { message: 'This router is stopping or reloading.' });
    const lifetimeMs = Math.max(1, endsAtMs - clock.wallMs());
    const stream = new WatchStream({ clock, watches, describe, heartbeatMs, lifetimeMs });
    this.#streams.add(stream);
    return stream.once('close', () => this.#streams.delete(stream));
  }

  close(): void {
    this.#isClosed = true;
    for (const stream of this.#streams) stream.finish();
  }

  #openCounted({ role, name, input, user, endUser }: Admitted, onUpdate: () => void): Watch {
    const { group, limits } = this.#services.api;
    // Public watches all have the same user. Their limit leaves room on the router for those who have logged in.
    const limit = endUser === undefined ? 'publicWatches' : 'watchesPerUser';
    if ((this.#countsByUser.get(user) ?? 0) >= limits[limit])
      throw new ClusterError('TOO_MANY_ATTEMPTS', {
        message: `The limit of ${limits[limit]} watches on this router has been reached. Stop some, or raise limits.${limit}.`,
      });
    const isAnonymous = endUser === undefined;
    const watch = this.#services.watches.open(
      { role, name, input, user, group, isAnonymous },
      onUpdate,
    );
    this.#count(user, 1);
    return {
      take: () => watch.take(),
      close: () => {
        watch.close();
        this.#count(user, -1);
      },
    };
  }

  #count(user: string, change: number): void {
    const count = (this.#countsByUser.get(user) ?? 0) + change;
    if (count === 0) this.#countsByUser.delete(user);
    else this.#countsByUser.set(user, count);
  }
}

function refuse(error: ClusterError): OpenWatch {
  return () => {
    throw error;
  };
}
