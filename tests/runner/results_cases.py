"""What the runner makes of tests that hang, give up, are skipped, or find no time."""

import argparse
import contextlib
import io
import pathlib
import subprocess
import sys
import tempfile
from unittest import mock

from lib.case import ROOT, case, check, equal, main
from runner import tiers, times
from runner.catalog import PROGRAM_ENV, Test
from runner.run import Run

# A test with a thread that never ends, and a node.
WITH_A_NODE = """
import threading
from lib.broker import Broker
from lib.case import case, main, wait_for

def holds_the_lock():
    threading.Event().wait()

@case()
def it():
    with Broker("ottla") as broker:
        broker.start().wait_for_log("INFO")
        threading.Thread(target=holds_the_lock, daemon=True).start()
        {then}

main()
"""


def play(tests, checkout=None, **options):
    """Returns the run and what it has printed."""
    args = argparse.Namespace(**{"minutes": 10, "share": None, "strict_skips": False, "jobs": 2, "waiting": 0, "keep": False} | options)
    run = Run(tests, args, None, checkout)
    with contextlib.redirect_stdout(io.StringIO()) as printed:
        run.run_all()
    return run, printed.getvalue()


def script(name, text, *words, seconds=60):
    return Test(name, [sys.executable, "-c", text, *words], seconds)


def shows(printed, *texts):
    for text in texts:
        check(text in printed, f"{text!r} is not in:\n{printed}")


@case(seconds=300, needs=())
def a_hung_test_shows_stacks_and_logs():
    with tempfile.TemporaryDirectory() as folder:  # a killed test leaves its files behind
        program = pathlib.Path(folder, "hangs.py")
        program.write_text(WITH_A_NODE.format(then="threading.Event().wait()"), encoding="utf-8")
        test = Test("hangs", [sys.executable, str(program), "it"], 20, env=PROGRAM_ENV | {"TMPDIR": folder}, is_case=True)
        run, printed = play([test])
    equal(run.failed, ["hangs"], "what has failed")
    shows(printed, "no end after 20 s", "in holds_the_lock", "--- stacks of process", "--- log of process", " INFO ")


@case(needs=())
def a_test_that_gives_up_shows_threads_and_logs():
    run, printed = play([script("waits", WITH_A_NODE.format(then="wait_for(bool, 'a miracle', 0)"), "it")])
    equal(run.failed, ["waits"], "what has failed")
    shows(printed, "in vain: a miracle", "in holds_the_lock", "--- log of process", " INFO ")


@case(needs=())
def the_failing_line_and_its_message_come_first():
    for failing, message in (("wait_for(bool, 'a miracle', 0)", "in vain: a miracle"), ("{}['key']", "KeyError: 'key'")):
        _, printed = play([script("fails", WITH_A_NODE.format(then=f"print('chatter\\n' * 100); {failing}"), "it")])
        shows(printed.splitlines()[2], "<string>:", message)
        shows(printed, "chatter")


@case(needs=())
def ci_repeats_the_failures_at_its_end():
    def repeated(printed):
        return subprocess.check_output(["awk", "-f", f"{ROOT}/.ci/failures.awk"], input=printed, text=True)

    passed = play([script("passes", "")])[1]
    failed = play([script("fails", WITH_A_NODE.format(then="print('chatter\\n' * 100, 'last words'); {}['key']"), "it")])[1]
    equal(repeated(passed), "", "what is repeated of a good run")
    for count in 1, 30:
        text = repeated((failed + passed) * count)
        shows(text, "KeyError: 'key'", "last words", "failed:" + " fails" * count)
        check(len(text.splitlines()) <= 42 and "passes" not in text, f"too much is repeated:\n{text}")


@case(needs=())
def ci_allows_only_listed_skips():
    skips = "import sys; print(sys.argv[1]); sys.exit(77)"
    listed = "this machine has no protection keys"
    reasons = {"server/loops/listed": listed, "server/loops/other-reason": "no clang", "other/test": listed}
    tests = [script(name, skips, reason) for name, reason in reasons.items()]
    equal(play(tests)[0].failed, [], "what fails outside CI")
    equal(sorted(play(tests, strict_skips=True)[0].failed), ["other/test", "server/loops/other-reason"], "what fails in CI")


@case(needs=())
def a_share_leaves_out_what_would_not_end_in_time():
    run, _ = play([script("long", "", seconds=4000), script("short", "", seconds=60)], share=5)
    equal((run.left_out, run.passed, run.failed), (["long"], 1, []), "left out, passed and failed")


@case(needs=())
def a_new_file_in_the_checkout_fails_the_run():
    with tempfile.TemporaryDirectory() as folder:

        def leave(name):
            return play([Test("leaves", ["touch", name], 60, cwd=folder)], folder)

        equal(leave("old")[0].failed, [], "what fails outside a git checkout")

        subprocess.run(["git", "init", "-q", folder], check=True)
        pathlib.Path(folder, ".gitignore").write_text("ignored\n", encoding="ascii")
        equal(leave("old")[0].failed + leave("ignored")[0].failed, [], "what fails for an old or an ignored file")

        run, printed = leave("a-stray-file")
        equal(run.failed, ["runner/files-left"], "what fails for a new file")
        shows(printed, "a-stray-file")


@case(needs=())
def tests_that_mostly_wait_have_a_limit_of_their_own():
    run, _ = play([], jobs=2, waiting=3)
    busy, waits, waits_for_a_jvm = Test("busy", [], 60), Test("waits", [], 60), Test("waits", [], 60, needs=["java"])
    with mock.patch.dict(tiers.TIMES, busy=times.Time(10, 5), waits=times.Time(10, 0.5)):
        for tests in ([busy] * 2 + [waits] * 3, [waits] * 5):
            check(run.has_room(tests), "there is no room for five")
            check(not run.has_room([*tests, waits]), "there is room for six")
        for third in (busy, waits_for_a_jvm, Test("new", [], 60)):
            check(not run.has_room([busy, busy, third]), "there is room for three that do not mostly wait")


main()
