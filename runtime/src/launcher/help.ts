export const HELP = `Usage: tonearm-instance ENTRY [options]

Runs one instance, that is, one server process of the Tonearm database with your application in it. Use this command
as the entry point of a container or a systemd unit.

The instance is a child process, which receives this command's SIGTERM, SIGINT and SIGHUP. If it dies while it is the
leader of its replica set, this command tells the cluster at once, so that failover need not wait for a timeout.
The command exits with the instance's exit code. It restarts the instance only when that exits with code 117, which it
does to replace a damaged copy of the data.

Arguments:
  ENTRY       the application's entry file, such as main.ts or dist/main.js

Options:
  -h, --help  show this help; it must come before ENTRY

Everything after ENTRY is passed to the instance. Its most common options are:
  --advertise-uri HOST:PORT  the address at which other instances reach this one; default: localhost:3301
  --http-port PORT           the port of the HTTP API and the Web UI; default: 8081
  --workdir DIR              the directory for the instance's data; default: the current directory

Each can also be set in the environment, such as TONEARM_HTTP_PORT for --http-port.
The manual lists all options and their defaults in docs/reference/options.md.

Examples:
  # Run an instance with the default options.
  tonearm-instance main.ts
  # Run a second one on the same machine, with its own ports and data.
  tonearm-instance dist/main.js --advertise-uri localhost:3302 --http-port 8082 --workdir ./data
  # Set an option in the environment.
  TONEARM_HTTP_PORT=8082 tonearm-instance main.ts
`;
