/** A Kafka that belongs to a test. The manual is docs/guides/develop/testing.md. */
export interface Kafka {
  /** The addresses for a client, with commas between them. */
  readonly bootstrap: string;
  /** The address of the first node's `/metrics` and `/health/ready`. */
  readonly http: string | null;
  readonly nodes: readonly Node[];
  /** The URL of the schema registry. The first call starts it. */
  registry(): Promise<string>;
  /** Moves the server's time forward, in milliseconds. What is over by then has ended when the promise is kept: retention, members of
   * groups, transactions, offsets, tokens. Connections stay. */
  advance(ms: number): Promise<void>;
  /** Deletes all topics, schemas and groups, and returns to the real time. */
  clear(): Promise<void>;
  /** A controlled shutdown of a node of a cluster: the others take over what it leads. */
  stopNode(id: number): Promise<void>;
  /** Ends a node of a cluster as `kill -9` does. */
  killNode(id: number): Promise<void>;
  /** Starts a node again that was stopped or killed, with its data and at its address. */
  startNode(id: number): Promise<void>;
  /** What the server has logged; also after its end. When the tests of this process have failed, it is shown at the end. */
  log(): string;
  /** Ends the server. Its data is gone. */
  stop(): Promise<void>;
}

/** A node of a cluster. The first has the id 1. */
export interface Node {
  readonly id: number;
  readonly pid: number;
  readonly bootstrap: string;
  readonly http: string | null;
}

export interface Options {
  /** How many nodes, each broker and controller; 1 unless set. */
  nodes?: number;
  /** Those of server.properties: `{'message.max.bytes': 1000}`. */
  settings?: Readonly<Record<string, string | number | boolean>>;
}

/** Starts a server, which ends with stop() or with this process. */
export function start(options?: Options): Promise<Kafka>;
