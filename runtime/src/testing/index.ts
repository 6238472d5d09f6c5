export { SeededRandom } from './seeded-random.ts';
export { SimulatedClock } from './simulated-clock.ts';
export {
  type StartedInstance,
  type StartInstanceOptions,
  startInstance,
} from './start-instance.ts';
