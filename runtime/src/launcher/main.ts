/**
 * `tonearm-instance ENTRY [arguments]`: the first process of a container. It runs the application's entry file as its
 * child, passes signals on, releases leadership when the child is dead, and ends with the child's exit code.
 */
import { flushCompileCache } from 'node:module';
import { launch } from './launch.ts';

const command = process.argv.slice(2);
if (command.length === 0) {
  process.stderr.write('usage: tonearm-instance ENTRY [arguments]\n');
  process.exitCode = 2;
} else {
  // Now, and not between a release and the end, when successors need the processor.
  flushCompileCache();
  // At once: successors may need the processor that taking the heap apart would.
  process.exit(await launch(command));
}
