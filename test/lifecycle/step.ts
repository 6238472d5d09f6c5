import type { Shape } from './shape.ts';
import type { World } from './world.ts';

/** An action of the lifecycle test, such as scaling or a kill. A plan writes it as `name` or `name:argument`. */
export interface Step {
  readonly name: string;
  /** How often a random plan picks this step, relative to the other steps that are possible. */
  readonly weight: number;
  /** Replaces `weight` in a plan for a full cluster. */
  readonly weightIfFull?: number;
  /**
   * Returns the arguments that are valid in this cluster state, or none if the step is impossible. A repeated argument
   * is picked more often.
   */
  choices(shape: Shape): readonly string[];
  /** Returns the fields of the requested cluster state that the step changes. */
  next?(shape: Shape, argument: string): Partial<Shape>;
  /** Whether the step starts work that the cluster finishes by itself, so that the next step may overlap with it. */
  readonly startsWork?: boolean;
  /** Whether the write load is paused while the step runs. */
  readonly isQuiet?: boolean;
  /** Returns the errors that the step can cause for the load, until the cluster has settled. Default: none. */
  causes?(argument: string): readonly RegExp[];
  /** Performs the step. `world.shape` already includes the changes that `next` returned. The checks run afterwards. */
  run(world: World, argument: string): Promise<void> | void;
}

/** Returns `choices` if the step is possible now, and otherwise none. The empty string stands for no argument. */
export function onlyIf(isPossible: boolean, choices: readonly string[] = ['']): readonly string[] {
  return isPossible ? choices : [];
}
