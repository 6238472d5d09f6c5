/**
 * Tracks the HTTP connections of the application's clients, so that a stopping instance can drain those connections
 * before it stops the roles that serve them.
 *
 * If the server closes a keep-alive connection without warning, the client's next request may already be on its way and
 * is lost. A connection in use is therefore closed only after a response with `Connection: close`. Only a connection
 * that stays idle is closed without that header.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { timerMs } from '../../foundation/timer-delay.ts';

interface Connection {
  /** True for peers, probes and the operator, which need their connections until the instance has stopped. */
  isSystem: boolean;
  running: number;
  /** How many checks in a row have found the connection without a request. */
  idleChecks: number;
  /** When the connection's last response ended. */
  usedMs: number;
}

const SYSTEM_PATH = /^\/(admin\/|internal\/|health\/|metrics$)/;
const CHECK_MS = 20;
const IDLE_CHECKS = 25;
/** A connection that was used this recently is not closed as idle, because its client may send another request. */
const IN_USE_MS = 3000;

export class ClientConnections {
  readonly #connections = new Map<Socket, Connection>();
  #isDraining = false;

  accepted(socket: Socket): void {
    this.#connections.set(socket, { isSystem: false, running: 0, idleChecks: 0, usedMs: 0 });
    socket.once('close', () => this.#connections.delete(socket));
  }

  began({ socket, url = '' }: IncomingMessage, response: ServerResponse): void {
    const connection = this.#connections.get(socket);
    if (connection === undefined) return;
    connection.isSystem = SYSTEM_PATH.test(url);
    connection.running++;
    connection.idleChecks = 0;
    if (this.#isDraining && !connection.isSystem) response.setHeader('connection', 'close');
  }

  ended(socket: Socket): void {
    const connection = this.#connections.get(socket);
    if (connection === undefined) return;
    connection.running--;
    connection.usedMs = performance.now();
  }

  /** Resolves when no client is connected, or after about `limitMs`. New connections are still served. */
  async drain(limitMs: number): Promise<void> {
    this.#isDraining = true;
    const deadline = AbortSignal.timeout(timerMs(limitMs));
    while (this.#closeIdle() > 0 && !deadline.aborted) await sleep(CHECK_MS);
  }

  /** Closes the idle client connections, and returns how many remain. */
  #closeIdle(): number {
    let left = 0;
    for (const [socket, connection] of this.#connections) {
      if (connection.isSystem) continue;
      const isIdle = connection.running === 0 && ++connection.idleChecks > IDLE_CHECKS;
      if (isIdle && performance.now() - connection.usedMs > IN_USE_MS) socket.destroySoon();
      else left++;
    }
    return left;
  }
}
