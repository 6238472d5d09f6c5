/** The `kubectl tonearm` plugin. It reaches Kubernetes through kubectl, and so with the user's kubeconfig and rights. */
import { openConsole } from '../console.ts';
import { runProgram } from '../run-program.ts';
import { openPlugin } from './admin-commands.ts';

const { program, console } = openPlugin(openConsole(), process.argv[2]);
await runProgram(program, console);
