/**
 * One container on the cluster's network, with the faults that need a container engine: disconnecting its network,
 * and killing it. Its files survive kills and restarts.
 *
 * The test reaches the published port over a second network, so a container that is cut off still responds to the test.
 */
import {
  type ContainerRuntimeClient,
  GenericContainer,
  getContainerRuntimeClient,
  Network,
  type StartedNetwork,
  type StartedTestContainer,
  type WaitStrategy,
} from 'testcontainers';

type Handle = ReturnType<ContainerRuntimeClient['container']['getById']>;

export interface ContainerOptions {
  readonly image: string;
  /** The host name by which the other containers reach this container. */
  readonly name: string;
  readonly entrypoint?: readonly string[];
  readonly command?: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
  readonly files?: readonly { readonly content: string; readonly target: string }[];
  /** The port that is published to the test. */
  readonly port: number;
  readonly otherPorts?: readonly number[];
  readonly ready: WaitStrategy;
}

export class Container {
  readonly name: string;
  readonly #handle: Handle;
  readonly #port: number;
  readonly #networks: Networks;
  readonly #published = new Map<number, number>();

  private constructor(options: ContainerOptions, handle: Handle, networks: Networks) {
    this.name = options.name;
    this.#handle = handle;
    this.#port = options.port;
    this.#networks = networks;
  }

  static async start(options: ContainerOptions, networks: Networks): Promise<Container> {
    let generic = new GenericContainer(options.image)
      .withUser('0:0')
      .withNetwork(networks.test)
      .withExposedPorts(options.port, ...(options.otherPorts ?? []))
      .withEnvironment({ ...options.environment })
      .withCopyContentToContainer([...(options.files ?? [])])
      .withWaitStrategy(options.ready)
      .withStartupTimeout(60_000);
    if (options.entrypoint !== undefined) generic = generic.withEntrypoint([...options.entrypoint]);
    if (options.command !== undefined) generic = generic.withCommand([...options.command]);
    const started = await generic.start();
    const client = await getContainerRuntimeClient();
    const container = new Container(options, client.container.getById(started.getId()), networks);
    networks.keep(started);
    await container.mend();
    return container;
  }

  /** Returns the address for the test to use. The published port may change with each start or network change. */
  async address(inner = this.#port): Promise<{ readonly host: string; readonly port: number }> {
    const { host } = (await getContainerRuntimeClient()).info.containerRuntime;
    let port = this.#published.get(inner);
    if (port === undefined) {
      const { NetworkSettings: settings } = await this.#handle.inspect();
      const [binding] = settings.Ports[`${inner}/tcp`] ?? [];
      if (binding === undefined) throw new Error(`${this.name} has no published port`);
      port = Number(binding.HostPort);
      this.#published.set(inner, port);
    }
    return { host, port };
  }

  /** Drops all packets between this container and the others, without closing any connection. */
  async cut(): Promise<void> {
    await this.#networks.cluster().disconnect({ Container: this.#handle.id, Force: true });
    this.#published.clear();
  }

  async mend(): Promise<void> {
    await this.#networks.cluster().connect({
      Container: this.#handle.id,
      EndpointConfig: { Aliases: [this.name] },
    });
    this.#published.clear();
  }

  async kill(): Promise<void> {
    await this.#handle.kill();
    this.#published.clear();
  }

  async start(): Promise<void> {
    await this.#handle.start();
    this.#published.clear();
  }

  async log(): Promise<string> {
    return (await this.#handle.logs({ stdout: true, stderr: true })).toString();
  }
}

/** Owns the cluster's network, the test's network, and all containers on them. */
export class Networks {
  readonly test: StartedNetwork;
  readonly #cluster: StartedNetwork;
  readonly #client: ContainerRuntimeClient;
  readonly #containers: StartedTestContainer[] = [];

  private constructor(
    networks: { readonly test: StartedNetwork; readonly cluster: StartedNetwork },
    client: ContainerRuntimeClient,
  ) {
    this.test = networks.test;
    this.#cluster = networks.cluster;
    this.#client = client;
  }

  static async make(): Promise<Networks> {
    const [test, cluster] = await Promise.all([new Network().start(), new Network().start()]);
    return new Networks({ test, cluster }, await getContainerRuntimeClient());
  }

  cluster(): ReturnType<ContainerRuntimeClient['network']['getById']> {
    return this.#client.network.getById(this.#cluster.getId());
  }

  keep(container: StartedTestContainer): void {
    this.#containers.push(container);
  }

  async remove(): Promise<void> {
    await Promise.all(this.#containers.map((container) => container.stop({ timeout: 0 })));
    await Promise.all([this.test.stop(), this.#cluster.stop()]);
  }
}
