/** The `tonearm` command. It exits with 0 on success, 1 on failure and 2 on a usage error. */
import { openConsole } from './console.ts';
import { buildProgram } from './program.ts';
import { runProgram } from './run-program.ts';

const console = openConsole();
await runProgram(buildProgram(console, process.argv[2]), console);
