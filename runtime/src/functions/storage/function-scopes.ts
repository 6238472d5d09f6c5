/** Logs the stray errors of each function under its name. Its transaction has ended by then, so they fail nothing. */

import { ownedScope, runOwnedBy, type Scope } from '../../foundation/guards/stray-errors.ts';
import type { Logger } from '../../foundation/logger.ts';

export class FunctionScopes {
  readonly #scopes = new Map<string, Scope>();
  readonly #isTraced: boolean;

  /** A trace's context must reach the function, which costs an allocation per call. */
  constructor(isTraced: boolean) {
    this.#isTraced = isTraced;
  }

  of(fn: string, logger: Logger): Scope {
    return this.#scopes.get(fn) ?? this.#create(fn, logger);
  }

  #create(fn: string, logger: Logger): Scope {
    const owner = (error: unknown): void =>
      logger.error({ fn, error }, 'a function left an error unhandled');
    const scope: Scope = this.#isTraced ? (code) => runOwnedBy(owner, code) : ownedScope(owner);
    this.#scopes.set(fn, scope);
    return scope;
  }
}
