"""What one connection may take from the others, and how a statement is stopped. After each error, the next statement works."""

import contextlib
import glob
import os
import pathlib
import signal
import struct
import tempfile

from lib import pgwire, sql
from lib.broker import Broker
from lib.case import case, check, equal, main, running, wait_for

from front import FOREVER, backend_of, cancel, ends_with, has_answer, send_query

ONE = "select count(*) from generate_series(1, 1)"  # needs the engine, and so a place
MUCH_OUTPUT = "select g, repeat('x', 1000) from generate_series(1, 30000) g"  # more than the sockets hold


def limited(**settings):
    return sql.alone(*(word for name, value in settings.items() for word in ("-X", f"ottla.sql.{name.replace('_', '.')}={value}")))


def works(connection):
    equal(connection.rows(ONE), [["1"]], "the next statement")


def occupy(holder, other, statement=FOREVER):
    """With room for one statement: returns when the holder's has it."""
    send_query(holder, statement)

    def is_refused():
        if has_answer(holder):  # it has lost the race for the place, or has run out of time
            check(holder.ask().state in ("53400", "57014"), "the statement has ended early")
            send_query(holder, statement)
        return other.query(ONE).state == "53400"

    wait_for(is_refused, "the other statement to be refused")


def stop(pid):
    """A stopped process stands for one in a function that never looks at the time."""
    os.kill(pid, signal.SIGSTOP)

    def is_running(thread):
        with open(f"/proc/{pid}/task/{thread}/stat", encoding="utf-8") as file:
            return file.read().rpartition(")")[2].split()[0] not in "TZ"

    with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # it has been killed already
        wait_for(lambda: not any(map(is_running, os.listdir(f"/proc/{pid}/task"))), "the process to stop")


def wait_for_place(connection):
    wait_for(lambda: connection.query(ONE).rows == [["1"]], "the place to be free")


@case(needs=())
def a_cancel_between_messages_is_kept():
    """The descriptions fill the sockets, so the cancel comes after Parse and before Execute."""
    wide = FOREVER + "".join(f", 1 as {'c' * 55}{number}" for number in range(1000))
    with sql.alone() as service, service.connect() as connection:
        descriptions = [pgwire.describe("S", "wide")] * 300
        connection.ask(pgwire.parse(wide, "wide"), pgwire.SYNC)
        connection.socket.sendall(b"".join((*descriptions, pgwire.bind(statement="wide"), pgwire.execute(), pgwire.SYNC)))
        wait_for(lambda: has_answer(connection), "the first description")

        cancel(service.port, connection.cancel_key)
        equal(connection.ask().state, "57014", "the answer to the cancel")
        works(connection)


@case(needs=())
def cancels_and_turns():
    with limited(statements_max=1, queue_timeout_ms=200) as service, service.connect() as holder, service.connect() as other:
        cancel(service.port, holder.cancel_key)  # of nothing
        wait_for_place(holder)

        occupy(holder, other)
        cancel(service.port, holder.cancel_key[:4] + other.cancel_key[4:])
        sql.fails(other, ONE, "53400")
        check(not has_answer(holder), "a wrong key has cancelled the statement")

        cancel(service.port, holder.cancel_key)
        answer = holder.ask()
        equal((answer.state, answer.status), ("57014", "I"), "the answer to a cancel")
        works(holder)

        # A portal that waits for its client has no place.
        holder.rows("begin")
        answer = holder.ask(pgwire.parse(MUCH_OUTPUT), pgwire.bind(), pgwire.execute(rows=1), pgwire.SYNC)
        equal(answer.kinds, "12DsZ", "the first row")
        wait_for_place(other)

        # Neither has a client that has left.
        with service.connect() as leaver:
            occupy(leaver, other)
        wait_for_place(other)
        wait_for(lambda: not running(backend_of(leaver)), "its process to end")


@case(needs=())
def compiling_and_copy_take_turns_too():
    with limited(statements_max=1, queue_timeout_ms=200) as service, service.connect() as holder, service.connect() as other:
        service.create("t")
        copy = "copy t (_value) from stdin"

        # A COPY that waits for its client has no place.
        equal(holder.query(copy).kinds, "G", "the answer to COPY")
        wait_for_place(other)
        equal(holder.ask(pgwire.message("d", b"row\n"), pgwire.message("c")).tags, ["COPY 1"], "its end")

        occupy(holder, other)
        equal(other.ask(pgwire.parse("select * from t"), pgwire.SYNC).state, "53400", "the answer to Parse")
        sql.fails(other, copy, "53400")
        other.rows("begin; set application_name = 'needs no place'; commit")


@case(needs=())
def the_queue():
    with limited(statements_max=1, queue_timeout_ms=600000) as service, contextlib.ExitStack() as stack:
        holder, *waiting = (stack.enter_context(service.connect()) for _ in range(4))
        send_query(holder, FOREVER)

        # The time in the queue counts for statement_timeout.
        waiting[0].rows("set statement_timeout = 300")
        wait_for(lambda: [waiting[0].query(ONE).state for _ in range(2)] == ["57014"] * 2, "statements to time out in the queue")

        for connection in waiting[1:]:
            send_query(connection, ONE)
        wait_for(lambda: cancel(service.port, waiting[1].cancel_key) or has_answer(waiting[1]), "a cancel in the queue")
        equal(waiting[1].ask().state, "57014", "its answer")

        check(not has_answer(waiting[2]), "a second statement has run")
        cancel(service.port, holder.cancel_key)
        equal(waiting[2].ask().rows, [["1"]], "the statement whose turn has come")


@case(needs=())
def clients_that_do_not_read():
    with limited(statements_max=1, queue_timeout_ms=600000) as service, service.connect() as slow, service.connect() as other:
        send_query(slow, MUCH_OUTPUT)
        equal(slow.receive()[0], "T", "the first message")
        works(other)

        answer = slow.ask()
        equal((answer.tags, answer.error), (["SELECT 30000"], {}), "the end of the result")
        check([int(row[0]) for row in answer.raw_rows] == list(range(1, 30001)), "rows are missing")

    with limited(send_timeout_ms=100) as service, service.connect() as deaf:
        send_query(deaf, MUCH_OUTPUT)
        wait_for(lambda: not running(backend_of(deaf)), "the process of a client that never reads to end")


@case(needs=())
def clients_that_stop_sending() -> None:
    with limited(send_timeout_ms=500) as service, service.connect() as idle:
        service.create("lines")
        idle.query("begin")

        with service.connect() as connection:
            check(connection.query("copy lines (_value) from stdin").kinds.endswith("G"), "the COPY has not begun")
            ends_with(connection.ask(pgwire.message("d", b"one\n")), "08006", "the answer to a COPY that stalls")
            wait_for(lambda: not running(backend_of(connection)), "its process to end")

        with service.connect() as connection:
            ends_with(connection.ask(pgwire.message("Q", b"select 1\0")[:-3]), "08006", "the answer to half a message")

        equal(idle.rows("select count(*) from lines"), [["0"]], "in a transaction that was idle all the time")


@case(needs=())
def processes_that_crash_or_hang():
    with limited(statements_max=1, queue_timeout_ms=200, kill_delay_ms=200) as service, service.connect() as other:
        with service.connect() as connection:
            occupy(connection, other)
            os.kill(backend_of(connection), signal.SIGKILL)
            ends_with(connection.ask(), "57P02", "the answer after a crash")
            works(other)

        with service.connect() as connection:
            occupy(connection, other)
            stop(backend_of(connection))
            cancel(service.port, connection.cancel_key)
            ends_with(connection.ask(), "57014", "the answer to a cancel")
            works(other)

        with service.connect() as connection:
            occupy(connection, other)
            stop(backend_of(connection))
        wait_for(lambda: not running(backend_of(connection)), "the process of a client that has left to be killed")


def waits_for_answer(pid):
    """Has the process sent something over TCP that its peer has not read?"""
    own = {os.readlink(path) for path in glob.glob(f"/proc/{pid}/fd/*")}
    sockets = [line.split() for name in glob.glob("/proc/net/tcp*") for line in pathlib.Path(name).read_text("ascii").splitlines()[1:]]
    ports = {fields[1][-4:] for fields in sockets if f"socket:[{fields[9]}]" in own}
    return any(fields[2][-4:] in ports and int(fields[4].split(":")[1], 16) for fields in sockets)


@case(needs=())
def a_commit_is_not_killed_like_a_query():
    with Broker("ottla") as broker, sql.Sql(broker.start().bootstrap, "-X", "ottla.sql.kill.delay.ms=100") as service:
        service.create("t")
        with service.connect() as cancelled, service.connect() as crashing, service.connect() as later:
            for connection in (cancelled, crashing):
                connection.rows("begin; insert into t (_value) values ('v')")

            stop(broker.process.pid)
            try:
                for connection in (cancelled, crashing):
                    send_query(connection, "commit")
                    wait_for(lambda c=connection: waits_for_answer(backend_of(c)), "the commit to begin")

                os.kill(backend_of(crashing), signal.SIGKILL)
                ends_with(crashing.ask(), "08007", "the answer after a crash in a commit")

                # When a later cancel has led to a kill, the delay of the first has passed too.
                cancel(service.port, cancelled.cancel_key)
                stop(backend_of(later))
                cancel(service.port, later.cancel_key)
                ends_with(later.ask(), "57014", "the answer to the later cancel")
            finally:
                os.kill(broker.process.pid, signal.SIGCONT)

            answer = cancelled.ask()
            equal((answer.state, answer.error.get("S"), answer.status), ("57014", "ERROR", "I"), "the answer to the cancelled commit")
            equal(cancelled.rows("select count(*) from t"), [["0"]], "what is stored")

        # The client learns of a commit before the next statement of its text, which might be killed.
        with service.connect() as connection:
            send_query(connection, f"begin; insert into t (_value) values ('v'); commit; {FOREVER}")
            equal([connection.receive()[1] for _ in range(3)], [b"BEGIN\0", b"INSERT 0 1\0", b"COMMIT\0"], "the tags")


@case(needs=())
def time_limits():
    with limited(statement_timeout_ms=300, kill_delay_ms=600000) as service, service.connect() as connection:
        connection.rows("set statement_timeout = 0")  # does not lift the server's limit
        sql.fails(connection, FOREVER, "57014")
        wait_for_place(connection)

    with limited(login_timeout_ms=100) as service, service.connect(start=False) as silent:
        ends_with(silent.ask(), "57014", "the answer to a client that says nothing")

    with limited(statements_max=1, queue_timeout_ms=100, kill_delay_ms=200) as service, service.connect() as other:
        # The process has to be stopped before the limit, so a slow machine gets a longer one.
        for timeout_ms in (1000, 4000, 16000):
            with service.connect() as connection:
                connection.rows(f"set statement_timeout = {timeout_ms}")
                occupy(connection, other)
                stop(backend_of(connection))
                answer = connection.ask()
            if not answer.status:
                break
        ends_with(answer, "57014", "the answer of a statement that ignores its limit")
        works(other)


@case(needs=())
def connections_and_messages():
    with limited(connections_max=2) as service, service.connect() as first:
        with service.connect() as second, service.connect() as third:
            ends_with(third.greeting, "53300", "the answer to a third client")
            cancel(service.port, second.cancel_key)  # needs no room
            ends_with(second.ask(b"Q" + struct.pack(">i", -1)), "08P01", "the answer to an impossible length")

        # Silent newcomers take no room either: the oldest give way.
        with contextlib.ExitStack() as stack:
            silent = [stack.enter_context(service.connect(start=False)) for _ in range(300)]
            equal(silent[0].receive(), ("", b""), "what the oldest of them gets")
            with service.connect() as connection:
                works(connection)

        with service.connect(start=False) as connection:
            ends_with(connection.ask(b"GET / HTTP/1.1\r\n\r\n"), "08P01", "the answer to HTTP")

        answer = first.ask(pgwire.message("Q", bytes((128 << 20) + 1)))
        equal((answer.state, answer.status), ("54000", "I"), "the answer to a message that is too long")
        equal(first.ask(pgwire.message("F")).state, "0A000", "the answer to a function call")
        works(first)


@case(needs=())
def memory():
    with tempfile.TemporaryDirectory() as folder:
        with limited(memory_bytes=32 << 20, spill_bytes=1 << 20, spill_dir=folder, threads=1) as service, service.connect() as connection:
            answer = connection.query("select count(distinct repeat('x', 2000) || g) from generate_series(1, 1000000) g")
            check(answer.state in ("53100", "53200", "53400"), f"the answer beyond the limits: {answer.error or answer.rows}")
            works(connection)
            check(os.listdir(folder), "ottla.sql.spill.dir is not used")

            pid = backend_of(connection)
            check(os.getpriority(os.PRIO_PROCESS, pid) >= 10, "the process has no low priority")
            with open(f"/proc/{pid}/oom_score_adj", encoding="ascii") as file:
                equal(file.read(), "1000\n", "how soon the system kills it for memory")


@case(needs=())
def memory_of_all_connections():
    """Rows that wait for their commit have no place, and are not the engine's."""
    megabytes = 400 if os.environ.get("SLOWER") else 150
    with limited(memory_total_bytes=megabytes << 20) as service, service.connect() as small, contextlib.ExitStack() as stack:
        service.create("t")
        works(small)

        row = pgwire.message("d", b"x" * (500 << 10) + b"\n")
        large = [stack.enter_context(service.connect()) for _ in range(megabytes // 75)]
        for connection in large:
            connection.rows("begin")
            connection.query("copy t (_value) from stdin")
            with contextlib.suppress(ConnectionError):  # it has been killed already
                connection.socket.sendall(row * 180)

        wait_for(lambda: any(map(has_answer, large)), "one of the large connections to end")
        equal(pgwire.fields_of(next(filter(has_answer, large)).receive()[1])["C"], "53200", "its last message")
        works(small)


@case(needs=())
def space_for_spilling():
    sort = "select g, g + 1, g + 2, g + 3, g + 4 from generate_series(1::int8, 2000000) g order by g % 1000"
    with tempfile.TemporaryDirectory() as folder:
        small = {"memory_bytes": 64 << 20, "spill_dir": folder, "threads": 1}
        with limited(spill_reserve_bytes=1 << 50, **small) as service, service.connect() as connection:
            sql.fails(connection, sort, "53100")
            equal(connection.rows("select count(pg_sleep(0.1))"), [["1"]], "a statement that does not spill")

        with limited(spill_reserve_bytes=1, **small) as service, service.connect() as connection:
            connection.rows(f"begin; declare c cursor for {sort}; fetch 1 from c")
            check(any(map(os.path.getsize, glob.glob(f"{folder}/*/*/*"))), "the cursor has not spilled")
            os.kill(backend_of(connection), signal.SIGKILL)
            wait_for(lambda: not glob.glob(f"{folder}/*/*"), "the files of a killed process to be removed")


@case(needs=())
def a_backend_dies_with_the_web_process():
    with Broker("ottla") as broker:
        service = sql.Sql(broker.start().bootstrap)
        with service.process, service.connect() as connection:
            stop(backend_of(connection))  # so it cannot notice anything by itself
            service.process.kill()
            wait_for(lambda: not running(backend_of(connection)), "the backend to end")


if __name__ == "__main__":
    main()
