import type { SpaceDefinition } from '../../storage/core/spaces/space-definition.ts';

/** Keeps a role's typed call from being built for a schema that does not fit the role's declaration. */
export interface SchemaGuard {
  /** Returns why the call cannot use this schema, or undefined if it can. */
  misfit(definition: SpaceDefinition): string | undefined;
}

/** The options of a typed call whose caller gave none. They are shared between calls, and need no validation. */
export class GuardOnly {
  readonly guard: SchemaGuard;

  constructor(guard: SchemaGuard) {
    this.guard = guard;
  }
}
