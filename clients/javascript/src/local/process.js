'use strict';

/**
 * One run of `nexadb serve` with its watchdog; watchdog.sh describes the process group.
 *
 * Output goes to an unlinked file: unlike a pipe it never blocks the node, and it needs no cleanup.
 */

const { spawn } = require('node:child_process');
const { randomUUID } = require('node:crypto');
const fs = require('node:fs');
const os = require('node:os');
const path = require('node:path');
const { setTimeout: sleep } = require('node:timers/promises');
const { isMainThread } = require('node:worker_threads');
const { LocalNodeError, environment } = require('./command');

const WATCHDOG = path.join(__dirname, 'watchdog.sh');
const START_LINE = /^nexadb \S+ listening on .*\n/m;
const LOG_BYTES_MAX = 1 << 20;
const QUOTED_CHARACTERS_MAX = 4000;
/** Three times the node's default `shutdown-timeout`. */
const STOP_MS = 30_000;

/** The nodes that the exit of the main thread waits for, so that the next run finds them gone. */
const running = new Set();

function stopAllAtExit() {
  for (const each of running) each.stopAtExit();
}

function openUnlinkedFile() {
  const file = path.join(os.tmpdir(), `nexadb-${randomUUID()}.log`);
  const descriptor = fs.openSync(file, 'wx+', 0o600);
  fs.unlinkSync(file);
  return descriptor;
}

/** Whether a child that has not been reaped still has a thread that runs. */
function hasLiveThread(pid) {
  try {
    return !/^State:\s+Z[^]*^Threads:\s+1$/m.test(fs.readFileSync(`/proc/${pid}/status`, 'latin1'));
  } catch {
    return false;
  }
}

class NodeProcess {
  #child;
  #temporaryDirectory;
  #logFile = openUnlinkedFile();
  #finalLog = '';
  /** Resolves when the node has exited and everything is released. */
  #ended;
  /** The exit code, signal or spawn error; undefined while the node runs. */
  #status;

  constructor(command, temporaryDirectory) {
    this.#temporaryDirectory = temporaryDirectory;
    // A worker thread's pipes close when it ends, which the watchdog would take for the process's end.
    const stdio = [isMainThread ? 'pipe' : 'ignore', this.#logFile, this.#logFile];
    const words = [WATCHDOG, String(process.pid), temporaryDirectory ?? '', ...command];
    try {
      this.#child = spawn('/bin/sh', words, { stdio, env: environment(), detached: true });
    } catch (error) {
      fs.closeSync(this.#logFile);
      throw error;
    }
    this.#child.unref();
    this.#child.stdin?.unref();
    this.#ended = new Promise((resolve) => {
      this.#child.once('exit', (code, signal) => resolve(code ?? signal));
      this.#child.on('error', (error) => resolve(error.message));
    }).then((status) => this.#release(status));
    if (isMainThread && running.add(this).size === 1) process.on('exit', stopAllAtExit);
  }

  get pid() {
    return this.#child.pid;
  }

  get log() {
    if (this.#status !== undefined) return this.#finalLog;
    const { size } = fs.fstatSync(this.#logFile);
    const tail = Buffer.alloc(Math.min(size, LOG_BYTES_MAX));
    return tail.toString('utf8', 0, fs.readSync(this.#logFile, tail, 0, tail.length, size - tail.length));
  }

  /** Returns the line in which the node prints its addresses. After a failure the node is gone. */
  async waitUntilListening(timeoutMS) {
    const deadline = performance.now() + timeoutMS;
    while (this.#status === undefined) {
      const line = START_LINE.exec(this.log);
      if (line) return line[0];
      if (performance.now() > deadline) {
        await this.#end('SIGKILL');
        throw this.#error(`did not start within ${timeoutMS} ms`);
      }
      await sleep(5);
    }
    throw this.#error(`exited with status ${this.#status} while starting`);
  }

  async stop() {
    if (this.#status !== undefined) return;
    await this.#end(this.#stopSignal);
    if (!this.#temporaryDirectory && this.#status !== 0) throw this.#error(`exited with status ${this.#status} while stopping`);
  }

  /** Blocks, because the event loop has ended. The watchdog kills a node that outlasts the wait. */
  stopAtExit() {
    this.#child.kill(this.#stopSignal);
    const deadline = performance.now() + STOP_MS;
    const pause = new Int32Array(new SharedArrayBuffer(4));
    while (hasLiveThread(this.pid) && performance.now() < deadline) Atomics.wait(pause, 0, 0, 5);
    this.#removeTemporaryData();
  }

  get #stopSignal() {
    return this.#temporaryDirectory ? 'SIGKILL' : 'SIGTERM';
  }

  async #end(signal) {
    this.#child.kill(signal);
    // The timer also keeps the event loop running until the exit is seen.
    const timer = setInterval(() => this.#child.kill('SIGKILL'), STOP_MS);
    await this.#ended.finally(() => clearInterval(timer));
  }

  #release(status) {
    this.#finalLog = this.log;
    this.#status = status;
    fs.closeSync(this.#logFile);
    if (running.delete(this) && running.size === 0) process.off('exit', stopAllAtExit);
    this.#removeTemporaryData();
    try {
      if (this.pid !== undefined) process.kill(-this.pid, 'SIGKILL');
    } catch (error) {
      if (error.code !== 'ESRCH') throw error;
    }
  }

  #removeTemporaryData() {
    if (this.#temporaryDirectory) fs.rmSync(this.#temporaryDirectory, { recursive: true, force: true });
  }

  #error(problem) {
    return new LocalNodeError(`the node ${problem}:\n${this.log.slice(-QUOTED_CHARACTERS_MAX).trimEnd()}`);
  }
}

module.exports = { NodeProcess };
