"""Each connector has a process of its own, and all of them share a memory budget."""

import ctypes
import os
import pathlib
import resource
import signal
import socket

from lib.broker import Broker, ottla_binary
from lib.case import case, check, equal, frozen, main, run, wait_for
from lib.connect import TIMEOUT, STRINGS, ConnectNode, ConnectWeb, route
from lib.family import children, memory, web_metrics
from lib.http_mock import HttpMock, response
from lib.rest import QUICK

PTRACE_SEIZE = 0x4206
WAIT_ALL = 0x40000000  # __WALL


def sink(url, tasks=1):
    return {"connector.class": "HttpSink", "topics": "t", "http.api.url": url, "tasks.max": tasks, **STRINGS}


def await_record(mock, target, word):
    wait_for(lambda: any(r.target == target and word.encode() in r.body for r in mock.requests), f"{word} at {target}", TIMEOUT)


@case(seconds=240, needs=())
def a_crash_ends_only_its_connector():
    with ConnectNode({**QUICK, "ottla.connect.session.timeout.ms": 3000}) as node, HttpMock(lambda _: response(204)) as mock:
        (web_process,) = children(node.broker.process.pid)
        node.produce("t", ["first"])
        equal(children(web_process), [], "the processes without a connector")
        node.create("steady", sink(f"{mock.url}/steady"))
        node.wait_running("steady")
        (steady,) = children(web_process)
        node.create("shaky", sink(f"{mock.url}/shaky"))

        killed = set()

        def crash(number=signal.SIGILL):
            (shaky,) = wait_for(lambda: set(children(web_process)) - {steady} - killed, "the connector's process", TIMEOUT)
            killed.add(shaky)
            resource.prlimit(shaky, resource.RLIMIT_CORE, (0, 0))
            os.kill(shaky, number)

        await_record(mock, "/shaky", "first")
        crash(signal.SIGKILL)  # as the kernel does when anything takes the memory, so it does not count
        node.produce("t", ["second"])
        await_record(mock, "/shaky", "second")
        equal(web_metrics(node.address)["restarts_total connect"], 1, "the restarts")

        for _ in range(4):
            crash()
        node.produce("t", ["still there"])
        await_record(mock, "/shaky", "still there")
        crash()
        check("5 times in a row, the last time with signal 4" in node.wait_failed("shaky"), "why it has failed")
        node.restart("shaky")
        node.produce("t", ["third"])
        for target in ("/shaky", "/steady"):
            await_record(mock, target, "third")

        node.delete("shaky")
        wait_for(lambda: children(web_process) == [steady], "only the first process to be left", TIMEOUT)
        equal(children(node.broker.process.pid), [web_process], "the web process")


@case(seconds=240, needs=())
def what_does_not_fit_waits_and_says_why():
    with ConnectNode({**QUICK, "ottla.connect.memory.bytes": 16 << 20}) as node, HttpMock(lambda _: response(204)) as mock:
        node.produce("t", ["first"])
        for n in range(10):
            with node.web.open(route(f"c{n}", "/config"), "PUT", sink(f"{mock.url}/{n}")) as answer:
                note = answer.headers["Ottla-Note"]
            if note:
                break
            node.wait_running(f"c{n}")
        check(n > 0 and "16 MiB" in note and "ottla.connect.memory.bytes" in note, f"the answer for connector {n}: {note}")

        task = node.wait_trace(f"c{n}", note)
        equal(task["state"], "UNASSIGNED", "the task that waits")
        equal(web_metrics(node.address)["connector_tasks waiting"], 1, "the tasks that wait")
        said = run([ottla_binary(), "cluster", "health", "-b", node.bootstrap], status=None)
        check(f"connector c{n} is waiting" in said and "ottla.connect.memory.bytes" in said, said)

        node.delete("c0")
        await_record(mock, f"/{n}", "first")


@case(seconds=240, needs=())
def tasks_do_not_outlast_a_frozen_worker():
    with Broker("ottla", extra=QUICK) as broker, HttpMock(lambda _: response(204)) as mock:
        with ConnectWeb(broker.start().bootstrap, {"ottla.connect.session.timeout.ms": 2000}) as worker:
            worker.produce("t", ["first"])
            worker.create("out", sink(f"{mock.url}/out"))
            await_record(mock, "/out", "first")
            with frozen(worker.web.process):
                wait_for(lambda: not children(worker.web.process.pid), "the connector's process to end", TIMEOUT, 0.2)

            worker.produce("t", ["second"])
            await_record(mock, "/out", "second")


@case(seconds=240, needs=())
def a_process_that_hangs_holds_up_nobody_else():
    """A process with a tracer cannot be reaped until the tracer lets it go, like one that is stuck on a disk."""
    with ConnectNode({**QUICK, "ottla.connect.session.timeout.ms": 3000}) as node, HttpMock(lambda _: response(204)) as mock:
        (web_process,) = children(node.broker.process.pid)
        node.produce("t", ["first"])
        node.create("stuck", sink(f"{mock.url}/stuck"))
        await_record(mock, "/stuck", "first")
        (stuck,) = children(web_process)
        os.kill(stuck, signal.SIGSTOP)
        wait_for(lambda: "State:\tT" in pathlib.Path(f"/proc/{stuck}/status").read_text(encoding="utf-8"), "the process to stop")
        equal(ctypes.CDLL(None).ptrace(PTRACE_SEIZE, stuck, None, None), 0, "ptrace")

        node.restart("stuck")
        node.wait_trace("stuck", "has been killed but does not end")
        node.create("other", sink(f"{mock.url}/other"))
        await_record(mock, "/other", "first")

        os.waitpid(stuck, WAIT_ALL)
        node.produce("t", ["second"])
        await_record(mock, "/stuck", "second")


def running_tasks_have_joined(node, name):
    """And all others wait for a reason."""
    tasks = node.status(name)["tasks"]
    running = sum(task["state"] == "RUNNING" for task in tasks)
    waiting = sum("trace" in task for task in tasks)
    status, group = node.web.ask(f"/api/groups/connect-{name}")[:2]
    return running + waiting == len(tasks) and status == 200 and group["state"] == "Stable" and len(group["members"]) == running


@case(seconds=240, needs=())
def a_task_without_a_thread_waits():
    """The last tasks of `wide` wait for memory. When they get it, their process has no address space for a stack."""
    with ConnectNode({**QUICK, "ottla.connect.memory.bytes": 16 << 20}) as node, HttpMock(lambda _: response(204)) as mock:
        (web_process,) = children(node.broker.process.pid)
        node.web.create("t")
        for name in ("a", "b"):
            node.create(name, sink(mock.url))
            node.wait_running(name)
        others = set(children(web_process))
        node.create("wide", sink(mock.url, 16))
        node.wait_trace("wide", "Waiting for memory")
        wait_for(lambda: running_tasks_have_joined(node, "wide"), "the tasks that fit", TIMEOUT, 0.1)

        (wide,) = set(children(web_process)) - others
        limits = resource.prlimit(wide, resource.RLIMIT_AS)
        resource.prlimit(wide, resource.RLIMIT_AS, (memory(wide, "VmSize") + (900 << 10), limits[1]))
        node.delete("a")
        equal(node.wait_trace("wide", "Waiting for a thread")["state"], "UNASSIGNED", "the task without a thread")
        resource.prlimit(wide, resource.RLIMIT_AS, limits)
        node.wait_running("wide", 16)


@case(seconds=240, needs=())
def a_task_that_never_fits_fails():
    """Its target is down, so it keeps its record. It must not be started and stopped for ever."""
    settings = {**QUICK, "ottla.connect.memory.bytes": 16 << 20, "ottla.connect.session.timeout.ms": 3000, "message.max.bytes": 20 << 20}
    with ConnectNode(settings) as node:
        node.produce("t", ["x" * (9 << 20)], "-X", f"message.max.bytes={20 << 20}")
        with socket.socket() as dead:
            dead.bind(("127.0.0.1", 0))
            node.create("large", {**sink(f"http://127.0.0.1:{dead.getsockname()[1]}"), "batch.max.bytes": 16 << 20})
            trace = node.wait_failed("large")
        check("stopped 3 times in a row" in trace and "ottla.connect.memory.bytes" in trace, trace)


if __name__ == "__main__":
    main()
