// Starts `ottla server --test` and talks with it: commands to its standard input, a line of JSON for each from its standard output.
//
// The program ends when this process does, even if it is killed, because then the pipe to its standard input is closed. It never keeps this
// process running: all its handles are unreferenced, and a timer holds the event loop while there is something to wait for.
import { spawn } from 'node:child_process';
import { accessSync, closeSync, constants, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';

const TIMEOUT = 60_000; // for an answer; a start takes milliseconds
const LINES = 100; // of the log of a failed test

/** @type {Set<Kafka>} */
const started = new Set();

// What runs the tests sets the exit status when one has failed.
process.on('exit', (status) => {
  if (!status && !process.exitCode) return;
  for (const kafka of started) {
    process.stderr.write(`log of ottla at ${kafka.bootstrap}:\n${kafka.log().split('\n').slice(-LINES - 1).join('\n')}`);
  }
});

function runs(path) {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

// $OTTLA, the program that this package carries (packages/build), or the first in $PATH.
function program() {
  if (process.env.OTTLA) return process.env.OTTLA;
  const machine = { x64: 'x86_64', arm64: 'aarch64' }[process.arch];
  const own = fileURLToPath(new URL(`ottla-${machine}`, import.meta.url));
  const found = [own, ...(process.env.PATH ?? '').split(delimiter).map((folder) => join(folder, 'ottla'))].find(runs);
  if (!found) throw new Error('there is no program `ottla` in $PATH: install it, or name it in $OTTLA (docs/guides/develop/testing.md)');
  return found;
}

// A file that has no name any more, so that it goes with this process.
function fleeting() {
  const folder = mkdtempSync(join(tmpdir(), 'ottla-'));
  try {
    return openSync(join(folder, 'log'), 'a+');
  } finally {
    rmSync(folder, { recursive: true });
  }
}

export class Kafka {
  /** @type {string} set by start(), as are `http` and `nodes` */
  bootstrap;
  #process;
  #answers;
  #ended;
  #log = fleeting();
  #kept; // the log, after the end

  constructor(nodes, settings) {
    const words = Object.entries(settings).flatMap(([key, value]) => ['--override', `${key}=${value}`]);
    this.#process = spawn(program(), ['server', '--test', '--nodes', String(nodes), ...words], { stdio: ['pipe', 'pipe', this.#log] });
    this.#ended = new Promise((resolve) => {
      this.#process.on('error', resolve).on('close', () => resolve(new Error('it has ended')));
    });
    this.#process.stdin.on('error', () => {}); // the end of its output tells it, too
    this.#answers = createInterface({ input: this.#process.stdout })[Symbol.asyncIterator]();
    for (const handle of [this.#process, this.#process.stdin, this.#process.stdout]) handle.unref();
  }

  async start() {
    try {
      Object.assign(this, await this.#answer());
    } catch (error) {
      await this.stop();
      throw error;
    }
    started.add(this);
    return this;
  }

  async registry() {
    return (await this.#ask('registry')).registry;
  }

  advance(ms) {
    return this.#command(`advance ${Math.round(ms)}`);
  }

  clear() {
    return this.#command('clear');
  }

  stopNode(id) {
    return this.#command(`stop ${id}`);
  }

  killNode(id) {
    return this.#command(`kill ${id}`);
  }

  startNode(id) {
    return this.#command(`start ${id}`);
  }

  log() {
    return this.#kept ?? readFileSync(`/proc/self/fd/${this.#log}`, 'utf8');
  }

  async stop() {
    this.#process.stdin.end();
    await this.#within(this.#ended);
    if (this.#kept !== undefined) return;
    this.#kept = this.log();
    closeSync(this.#log);
  }

  async #command(line) {
    await this.#ask(line);
  }

  #ask(line) {
    this.#process.stdin.write(`${line}\n`);
    return this.#answer();
  }

  // Answers come in the order of the commands.
  async #answer() {
    const { value, done } = await this.#within(this.#answers.next());
    const answer = done ? { error: (await this.#within(this.#ended)).message } : JSON.parse(value);
    if (answer.error) throw new Error(`ottla: ${answer.error}\n${this.log().split('\n').slice(-20).join('\n')}`);
    return answer;
  }

  async #within(promise) {
    const limit = setTimeout(() => this.#process.kill('SIGKILL'), TIMEOUT);
    try {
      return await promise;
    } finally {
      clearTimeout(limit);
    }
  }
}

export async function start({ nodes = 1, settings = {} } = {}) {
  return new Kafka(nodes, settings).start();
}
