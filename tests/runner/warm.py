"""A warm process: one that has imported tests/lib, and runs programs with cases in forks of itself. Starting Python and importing
tests/lib takes longer than many a case.

`python -m runner.warm DESCRIPTOR` serves requests on that socket, one at a time. Requests and answers are JSON:

    ["start", [program, argument], cwd, variables], with the descriptor of the output      the fork's process id
    ["reap", process id], once the fork has ended                                          [its exit status, its processor time]

A fork must not differ from a new process. So importing a module of tests/lib must not start a thread, open a descriptor, draw a
random value, or read a variable that a fixture sets."""

import ctypes
import gc
import importlib
import json
import os
import pkgutil
import runpy
import signal
import socket
import sys

import lib
from lib import wire

MESSAGE_BYTES = 1 << 16
PR_SET_PDEATHSIG = 1
PRCTL = ctypes.CDLL(None).prctl
STANDARD_MODULES = ("decimal", "encodings.ascii", "encodings.idna", "unittest.mock")  # many cases need them, and tests/lib does not


def warm_up():
    for name in (*STANDARD_MODULES, *(f"lib.{module.name}" for module in pkgutil.iter_modules(lib.__path__))):
        importlib.import_module(name)
    list(wire.ALL)  # parses spec/api
    gc.freeze()  # or each fork would visit, and so copy, all of this memory


def run_program(path, *arguments):
    """Runs the program in this process, as `python PATH ARGUMENTS` would."""
    folder, file = os.path.split(path)
    sys.path.insert(0, folder)
    sys.argv = [path, *arguments]
    runpy.run_module(file.removesuffix(".py"), run_name="__main__", alter_sys=True)  # unlike run_path, it keeps the compiled code


def detach(parent, output):
    """Gives a fork its own session and output, and has it killed when its parent ends."""
    os.setsid()
    PRCTL(PR_SET_PDEATHSIG, signal.SIGKILL)
    if os.getppid() != parent:
        os._exit(1)  # the parent has ended already

    os.dup2(output, 1)
    os.dup2(output, 2)
    os.close(output)


def serve(channel):
    """Returns only in a fork, with the command that it is to run. Exits when the runner closes the channel."""
    parent = os.getpid()
    while True:
        message, descriptors, _, _ = socket.recv_fds(channel, MESSAGE_BYTES, 1)
        match json.loads(message or "null"):
            case ["start", command, cwd, variables]:
                answer = os.fork()
                if not answer:
                    detach(parent, descriptors[0])
                    os.chdir(cwd)
                    os.environ.update(variables)
                    return command
                os.close(descriptors[0])
            case ["reap", pid]:
                _, status, used = os.wait4(pid, 0)
                answer = [os.waitstatus_to_exitcode(status), used.ru_utime + used.ru_stime]
            case _:
                os._exit(0)
        channel.send(json.dumps(answer).encode())


def main():
    warm_up()
    with socket.socket(fileno=int(sys.argv[1])) as channel:
        command = serve(channel)
    run_program(*command)


if __name__ == "__main__":
    main()
