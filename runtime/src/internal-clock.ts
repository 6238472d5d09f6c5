/** The clock that the operator shares with instances. It reads the time, so it is not in `internal.ts`. */
export { SteadyClock } from './foundation/steady-clock.ts';
