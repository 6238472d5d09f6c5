/** What the operator remembers about a symptom from one reconcile to the next. */
export interface Symptom {
  readonly firstSeenMs: number;
  readonly lastSeenMs: number;
  /** For how long it has been observed since a start last explained it. */
  readonly lastedMs: number;
  readonly isRaised: boolean;
}

/** The symptoms that the last reconcile saw, by subject. */
export type Symptoms = ReadonlyMap<string, Symptom>;
