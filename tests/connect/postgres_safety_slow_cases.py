"""The source neither exposes hidden columns in silence, nor gets in the way of the database's application."""

import contextlib

from lib import pgwire
from lib.case import case, check, equal, main, wait_for
from lib.connect import TIMEOUT, ConnectNode
from lib.grants import previous_release
from postgres_source.tools import config_of, logical_postgres, start, stop, values_of, wait_streaming


@case(seconds=600, needs=())
def a_rename_does_not_send_hidden_columns():
    with logical_postgres() as database, ConnectNode() as node:
        for table in ("cards", "people", "visits"):
            database.rows(f"create table {table} (id int primary key, pin text, note text); insert into {table} values (1, 'sesame')")
        start(node, database, "one", {"column.exclude.list": "public.cards.pin,public.visits.pin", "column.mask.with.3.chars": "public.people.pin"})

        stop(node, database, "one")
        database.rows("alter table cards rename pin to code; alter table people rename to persons; alter table visits rename note to remark")
        node.resume("one")

        # Tables are sent in the order of their names, so this one is the last.
        equal(values_of(node.wait_records("one.public.visits", 2))[1]["after"], {"id": 1, "remark": None}, "the row after a harmless rename")
        for table in ("cards", "persons"):
            check("sesame" not in str(node.records(f"one.public.{table}")), f"the hidden value of {table} was sent")
        node.wait_trace("one", "may expose a hidden column")


@case(seconds=600, needs=())
def a_renamed_masked_column_stops_the_task():
    with logical_postgres() as database, ConnectNode() as node:
        mask = "column.mask.with.3.chars"
        database.rows("create table people (id int primary key, pin text, note text); insert into people values (1, 'sesame')")
        start(node, database, "one", {mask: "public.people.pin", "snapshot.after.migration": "false"})

        # The catalog never shows the name `code`.
        database.rows("alter table people rename pin to code; insert into people values (2, 'sesame'); alter table people rename code to pin")
        equal(node.wait_trace("one", "under the name public.people.code")["state"], "FAILED", "the task")
        node.change("one", {mask: "public.people.(pin|code)"})
        equal(values_of(node.wait_records("one.public.people", 2))[1]["after"]["code"], "***", "the renamed column")

        stop(node, database, "one")
        database.rows("alter table people rename to persons; insert into persons values (3, 'sesame')")
        node.resume("one")
        equal(node.wait_trace("one", "under the name public.persons.pin")["state"], "FAILED", "the resumed task")
        equal(node.records("one.public.persons"), [], "the records of the renamed table")

        node.change("one", {mask: ".*note"})
        equal(values_of(node.wait_records("one.public.persons", 1))[0]["after"]["pin"], "sesame", "the column whose mask was removed")


@case(seconds=600, needs=())
def a_renamed_excluded_column_stops_the_task():
    rename, insert = "alter table {t} rename pin to code", "insert into {t} values (1, 'sesame')"
    swap = f"{rename}; alter table {{t}} rename note to pin; alter table {{t}} rename code to note"
    create = "create table {t} (id int primary key, pin bytea, note bytea)"
    # What happens to each table while the connector is stopped, and the name that would expose its column.
    stories = {
        "renamed": ([rename, insert], "renamed.code"),
        "moved": (["alter table moved rename to away", insert.format(t="away")], "away.pin"),
        "replaced": (["alter table {t} drop note", rename, insert, "alter table {t} drop code, add other bytea"], "replaced.code"),
        "recreated": (["alter table {t} drop note", rename, insert, "alter table {t} drop code, add code bytea"], "recreated.code"),
        "shifted": ([rename, "alter table {t} drop note, add pin bytea", insert, "alter table {t} drop code"], "shifted.code"),
        "dropped": ([rename, insert, "drop table {t}"], "dropped.code"),
        "swapped": ([swap, insert, swap], "swapped.note"),
        "unseen": ([create, "insert into {t} values (0)", rename, "alter table {t} add more int", insert], "unseen.code"),
    }
    with logical_postgres() as database, ConnectNode() as node:
        database.rows(";".join(create.format(t=table) for table in stories if table != "unseen"))
        excluded = ",".join(f"public.{table}.pin" for table in stories)
        start(node, database, "one", {"column.exclude.list": excluded, "column.safe.list": "public.dropped.(id|note)",
                                      "snapshot.after.migration": "false"})

        for table, (statements, exposed) in stories.items():
            stop(node, database, "one")
            database.rows(";".join(statements).format(t=table))
            node.resume("one")
            task = node.wait_trace("one", f"public.{exposed}. Add that name to column.exclude.list")
            equal(task["state"], "FAILED", f"the task after the story of {table}")

            excluded += f",public.{exposed}"
            node.change("one", {"column.exclude.list": excluded})
            row = values_of(node.wait_records(f"one.public.{exposed.split('.')[0]}", 2 if table == "unseen" else 1))[-1]["after"]
            equal({name: value for name, value in row.items() if value}, {"id": 1}, f"the row of {table}")


@case(seconds=600, needs=())
def excluded_columns_of_partitions():
    with logical_postgres() as database, ConnectNode() as node:
        partition = "create table cards_{0} partition of cards for values in ({0}); insert into cards values ({0}, 'sesame')".format
        database.rows(f"create table cards (id int primary key, pin text) partition by list (id); {partition(1)}")
        start(node, database, "one", {"column.exclude.list": ".*pin,cards.typo"})
        equal(node.wait_trace("one", "No column matches pattern 2 of column.exclude.list")["state"], "RUNNING", "the task that warns")

        stop(node, database, "one")
        database.rows(f"alter table cards rename pin to code; {partition(2)}")
        node.resume("one")
        check("under the name public.cards_2.code" in node.wait_failed("one"), "the task's trace lacks the new name")
        equal(node.records("one.public.cards_2"), [], "the records of the new partition")


def expect_stop(node, table, column="code"):
    equal(node.wait_trace("one", f"under the name public.{table}.{column}.")["state"], "FAILED", f"the task at {table}")
    equal(node.records(f"one.public.{table}"), [], f"the records of {table}")


def first_row(node, table):
    return values_of(node.wait_records(f"one.public.{table}", 1))[0]["after"]


@case(seconds=600, needs=())
def a_column_that_was_never_seen_under_its_listed_name():
    story = ("create table {0} (id serial primary key, pin text, note text default 'n')", "alter table {0} rename pin to code",
             "insert into {0} values (1, 'sesame')")  # fmt: skip
    with logical_postgres() as database, ConnectNode() as node:
        mask = "column.mask.with.3.chars"
        for statement in story:
            database.rows(statement.format("early"))
        node.create("one", config_of(database, "one", {"column.exclude.list": "public.early.pin", mask: r"public\.late\.PIN"}))
        expect_stop(node, "early")
        node.change("one", {"column.exclude.list": "public.early.code"})
        equal(first_row(node, "early"), {"id": 1, "note": "n"}, "the row of the snapshot")

        database.rows(";".join(story).format("late"))
        expect_stop(node, "late")
        node.change("one", {mask: "public.late.code"})
        equal(first_row(node, "late"), {"id": 1, "code": "***", "note": "n"}, "the row of the new table")


@case(seconds=600, needs=())
def a_listed_column_is_added_and_renamed_unseen():
    story = "alter table {0} add pin text; alter table {0} rename pin to code; insert into {0} (id, code) values (1, 'sesame')".format
    tables = ("running", "stopped", "ignored", "plain")
    with logical_postgres() as database, ConnectNode() as node:
        database.rows(";".join(f"create table {table} (id int primary key)" for table in tables))
        database.rows("create table tree (id int primary key) partition by list (id); create table leaf partition of tree default")
        excluded = ",".join(f"public.{table}.pin" for table in (*tables, "tree"))
        settings = {"column.exclude.list": excluded, "table.exclude.list": "public.ignored,public.tree", "snapshot.after.migration": "false"}
        start(node, database, "one", settings)

        def expect_stop_and_exclude(table):
            nonlocal excluded
            expect_stop(node, table)
            excluded += f",public.{table}.code"
            node.change("one", {"column.exclude.list": excluded})
            equal(first_row(node, table), {"id": 1}, f"the row of {table}")

        database.rows("alter table plain add note int; insert into plain values (1, 7)")
        equal(first_row(node, "plain"), {"id": 1, "note": 7}, "the row with a column that was only added")
        database.rows(story("running"))
        expect_stop_and_exclude("running")

        for altered, captured in ("stopped", "stopped"), ("tree", "leaf"):
            stop(node, database, "one")
            database.rows(story(altered))
            node.resume("one")
            expect_stop_and_exclude(captured)

        stop(node, database, "one")
        database.rows(f"alter table plain rename note to remark; insert into plain values (2, 8); {story('ignored')}")
        node.change("one", {"table.exclude.list": "public.tree"})
        node.resume("one")
        expect_stop_and_exclude("ignored")
        equal(values_of(node.wait_records("one.public.plain", 2))[-1]["after"], {"id": 2, "remark": 8}, "the row with a column that was seen")


def stop_and_exclude(node, table, column="code"):
    equal(node.wait_trace("one", f"under the name public.{table}.{column}.")["state"], "FAILED", f"the task at {table}")
    excluded = node.expect(200, "GET", "/connectors/one/config")["column.exclude.list"]
    node.change("one", {"column.exclude.list": f"{excluded},public.{table}.{column}"})


def migrate_unseen(node, database, table, statements):
    """Each statement is a transaction of its own."""
    stop(node, database, "one")
    for statement in statements:
        database.rows(statement.format(t=table))
    node.resume("one")


def has_no_secret(node, table):
    check("sesame" not in str(node.wait_records(f"one.public.{table}", 1)), f"the hidden value of {table} was sent")


CREATE, ADD, RENAME = "create table {t} (id int primary key, pin text)", "alter table {t} add pin text", "alter table {t} rename pin to code"
INSERT = "insert into {t} (id, code) values (1, 'sesame')"


@case(seconds=600, needs=())
def patterns_for_all_tables_and_an_unseen_rename():
    stories = {
        "added": [ADD, RENAME, INSERT],
        "at_once": [f"{ADD}; {RENAME}; {INSERT}".replace("pin", "puk")],
        "written": [ADD, "insert into {t} values (1, 'sesame')", RENAME, "alter table {t} add more int", "update {t} set more = 1"],
        "created": [CREATE, RENAME, INSERT],
        "unpublished": [CREATE, "insert into {t} values (1, 'sesame')", RENAME, "alter table {t} add more int"],
    }
    with logical_postgres() as database, ConnectNode() as node:
        database.rows(";".join(f"create table {table} (id int primary key)" for table in ("plain", "added", "at_once", "written")))
        start(node, database, "one", {"column.exclude.list": r".*pin,.*\.puk", "publication.autocreate.mode": "filtered"})

        usual = ("add a int, add b text", "add c int not null default 1", "add d int references {t}", "add e int", "alter e set default 2")
        migrate_unseen(node, database, "plain", [*(f"alter table {{t}} {change}" for change in usual), "insert into {t} values (1)"])
        equal(list(first_row(node, "plain")), ["id", *"abcde"], "the columns after usual migrations")

        for table, statements in stories.items():
            migrate_unseen(node, database, table, statements)
            stop_and_exclude(node, table)
            has_no_secret(node, table)


@case(seconds=600, needs=())
def a_hidden_name_is_used_again_unseen():
    stories = {
        "again": [ADD, RENAME, INSERT, "alter table {t} add more int"],
        "successor": [CREATE, RENAME, ADD, INSERT],
        "log_b": [CREATE, RENAME, INSERT],
    }
    with logical_postgres() as database, ConnectNode() as node:
        database.rows(";".join(CREATE.format(t=table) for table in ("again", "log_a")))
        start(node, database, "one", {"column.exclude.list": r"public.again.pin,public.successor.pin,public\.log_.*\.pin"})

        migrate_unseen(node, database, "log_a", ["alter table {t} add a int", "alter table {t} rename a to b", "insert into {t} values (1)"])
        equal(first_row(node, "log_a"), {"id": 1, "b": None}, "the row of a table whose hidden column has kept its name")

        # Once the connector has seen the drop, the old column is no reason to stop.
        database.rows("alter table again drop pin; insert into again values (0)")
        first_row(node, "again")
        for table, statements in stories.items():
            migrate_unseen(node, database, table, statements)
            stop_and_exclude(node, table)
            has_no_secret(node, table)


@case(seconds=600, needs=())
def an_inherited_connector_stops_for_a_rename():
    with logical_postgres() as database, contextlib.ExitStack() as stack:
        with previous_release():
            node = stack.enter_context(ConnectNode())
        database.rows(";".join(CREATE.format(t=table) for table in ("early", "named", "moved", "plain")))
        database.rows("create table broad (id int primary key, puk text); create table later (id int primary key)")
        database.rows("alter table early rename pin to code; alter table plain rename pin to note")
        excluded = ",".join(f"public.{table}.pin" for table in ("early", "named", "moved", "later"))
        start(node, database, "one", {"column.exclude.list": f"{excluded},.*puk", "snapshot.mode": "no_data"})
        database.rows("insert into plain values (1)")
        first_row(node, "plain")

        node.broker.stop()
        database.rows("alter table named rename pin to code; alter table moved rename to away;"
                      "alter table broad rename puk to code; alter table broad add more int")  # fmt: skip
        exposed = {"early": "code", "named": "code", "away": "pin", "broad": "code"}  # in the order of their creation
        database.rows(";".join(f"insert into {table} values (1, 'sesame')" for table in exposed))
        node.start()
        for table, column in exposed.items():
            stop_and_exclude(node, table, column)
        for table in exposed:
            has_no_secret(node, table)

        migrate_unseen(node, database, "later", [ADD, RENAME, "alter table {t} add more int", INSERT])
        stop_and_exclude(node, "later")
        has_no_secret(node, "later")


@case(seconds=1500, needs=())
def hidden_columns_of_format_4_stay_hidden():
    with logical_postgres() as database, contextlib.ExitStack() as stack:
        with previous_release("6bef191a"):
            node = stack.enter_context(ConnectNode())
        database.rows(f"{CREATE.format(t='known')}; create table suspected (id int primary key); create table plain (id int primary key)")
        start(node, database, "one", {"column.exclude.list": ".*pin,public.suspected.pin", "snapshot.after.migration": "false"})
        migrate_unseen(node, database, "suspected", [ADD, RENAME, "alter table {t} add more int", "insert into plain values (1)"])
        first_row(node, "plain")

        node.broker.stop()
        for table, statements in ("suspected", [INSERT]), ("known", [RENAME, INSERT]):
            database.rows(";".join(statements).format(t=table))
        node.start()
        for table in ("suspected", "known"):
            stop_and_exclude(node, table)
        for table in ("suspected", "known"):
            has_no_secret(node, table)


@case(seconds=600, needs=())
def an_obsolete_name_stops_only_a_new_connector():
    create = "create table cards (id int primary key); alter table cards add code text, add more int"
    settings = {"column.exclude.list": "public.cards.pin", "snapshot.mode": "no_data"}
    with logical_postgres() as database, contextlib.ExitStack() as stack:
        with previous_release():
            node = stack.enter_context(ConnectNode())
        database.rows(create)
        start(node, database, "old", settings)
        database.rows("insert into cards values (1)")
        node.wait_records("old.public.cards", 1)

        node.broker.stop()
        database.rows("insert into cards values (2)")
        node.start().wait_records("old.public.cards", 2)

        node.create("one", config_of(database, "one", settings))
        expect_stop(node, "cards")
        equal(database.rows("select slot_name from pg_replication_slots"), [["old"]], "the slots")


@case(seconds=600, needs=())
def migrations_after_a_hidden_column_was_dropped():
    with logical_postgres() as database, ConnectNode() as node, pgwire.Connection(database.port) as other:
        database.rows("create table cards (id int primary key, pin text, note text)")
        start(node, database, "one", {"column.exclude.list": "public.cards.pin", "snapshot.after.migration": "false"})
        other.rows("begin; select txid_current()")  # it keeps the slot's catalog_xmin from settling the drop
        database.rows("alter table cards drop pin; insert into cards values (1)")
        node.wait_records("one.public.cards", 1)

        stop(node, database, "one")
        database.rows("alter table cards alter note set default 'n', add more int; insert into cards values (2)")
        node.resume("one")
        equal(values_of(node.wait_records("one.public.cards", 2))[1]["after"], {"id": 2, "note": "n", "more": None}, "the later row")


@case(seconds=600, needs=())
def a_partition_that_is_created_after_the_rename():
    with logical_postgres() as database, ConnectNode() as node:
        # The column has another number in the root than in the partitions, and the root is not captured.
        database.rows("create table cards (id int primary key, gap int, pin text) partition by list (id); alter table cards drop gap;"
                      "create table cards_0 partition of cards for values in (0)")  # fmt: skip
        start(node, database, "one", {"table.include.list": "public.cards_.*", "column.exclude.list": ".*pin"})

        # Each story is one transaction, so no poll of the catalog sees the name `code`.
        for number, ending in ((1, "rename code to pin"), (2, "drop code")):
            database.rows(f"alter table cards rename pin to code; create table cards_{number} partition of cards for values in ({number});"
                          f"insert into cards values ({number}, 'sesame'); alter table cards {ending}")  # fmt: skip
            expect_stop(node, f"cards_{number}")
            node.change("one", {"column.exclude.list": f".*pin,public.cards_[1-{number}].code"})
            equal(first_row(node, f"cards_{number}"), {"id": number}, "the row of the new partition")


@case(seconds=600, needs=())
def ordinary_migrations_beside_hidden_columns():
    migrations = ("add c int", "rename a to d", "alter pin type varchar", "drop d", "add e int, drop b", "add pin2 text default 'sesame', add f int",
                  "alter c type bigint", "drop e, add e text")  # fmt: skip
    with logical_postgres() as database, ConnectNode() as node:
        for table in ("running", "stopped", "tangled"):
            database.rows(f"create table {table} (id serial primary key, a int, pin text default 'sesame', b int default 1)")
        database.rows("create table back (id int primary key, a text, pin text); create table pair (id int primary key, b text, pin text, rest text)")
        database.rows("create table middle (id int primary key, pin text, note text); create table last (id int primary key, pin text)")
        start(node, database, "one", {"column.exclude.list": ".*pin,public.running.pin2,public.tangled.pin2", "snapshot.after.migration": "false"})

        for count, migration in enumerate(migrations, 1):
            database.rows(f"alter table running {migration}; insert into running default values")
            node.wait_records("one.public.running", count)

        stop(node, database, "one")
        of_others = [migration for migration in migrations if "pin" not in migration]
        for migration in of_others:
            database.rows(f"alter table stopped {migration}; insert into stopped default values")
        database.rows("alter table middle drop pin, add more int; insert into middle values (1, 'n', 2)")
        database.rows("insert into pair values (1, 'b', 'sesame', 'r'); alter table pair drop b, drop pin")
        node.resume("one")
        for table, count in ("running", len(migrations)), ("stopped", len(of_others)):
            check("sesame" not in str(node.wait_records(f"one.public.{table}", count)), f"the hidden value of {table} was sent")
        equal(first_row(node, "middle"), {"id": 1, "note": "n", "more": 2}, "the row after its hidden column was dropped")
        equal(first_row(node, "pair"), {"id": 1, "b": "b", "rest": "r"}, "the row before its hidden column and a neighbour were dropped")

        # The hidden columns are altered too, and their neighbours dropped, so the unread changes prove nothing.
        stop(node, database, "one")
        for migration in migrations:
            database.rows(f"alter table tangled {migration}; insert into tangled default values")
        node.resume("one")
        expect_stop(node, "tangled", "a")
        node.change("one", {"column.safe.list": "public.tangled.*"})
        check("sesame" not in str(node.wait_records("one.public.tangled", len(migrations))), "the hidden value of tangled was sent")

        # This leaves the same traces as a rename to `more`, an insert, and a new column `more`.
        database.rows("alter table last drop pin, add more text; insert into last values (1, 'm')")
        expect_stop(node, "last", "more")
        node.change("one", {"column.safe.list": "public.tangled.*,public.last.more"})
        equal(first_row(node, "last"), {"id": 1, "more": "m"}, "the row with a column that is declared safe")

        # A column that the connector has seen does not pass for one that was added later.
        database.rows("alter table back drop a; alter table back rename pin to a; insert into back values (1, 'sesame');"
                      "alter table back rename a to pin")  # fmt: skip
        expect_stop(node, "back", "a")


@case(seconds=600, needs=())
def a_name_that_moves_twice_beside_a_dropped_column():
    create = "create table {t} (id int primary key, code text, pin text)"
    shift = "alter table {t} drop code; alter table {t} rename pin to code"
    insert, back = "insert into {t} values (1, 'sesame')", "alter table {t} rename code to pin"
    stories = {
        "reused": [shift, "alter table {t} add pin text", insert, "alter table {t} drop pin", back],
        "unseen": [create, shift, insert, back],
        "gone": ["alter table {t} drop a", "alter table {t} rename pin to code", "alter table {t} add pin text", insert, "drop table {t}"],
    }
    with logical_postgres() as database, ConnectNode() as node:
        database.rows(f"{create.format(t='reused')}; {create.format(t='plain')}; create table gone (id int primary key, a text, pin text)")
        excluded = ".*pin"
        start(node, database, "one", {"column.exclude.list": excluded, "column.safe.list": "public.gone.id", "snapshot.after.migration": "false"})

        database.rows("insert into plain values (1, 'c', 'sesame'); drop table plain")
        check("about its columns id. The table is dropped" in node.wait_trace("one", "public.plain.code.")["trace"], "the other column in doubt")
        node.change("one", {"column.safe.list": "public.gone.id,public.plain.id,public.plain.code"})
        equal(first_row(node, "plain"), {"id": 1, "code": "c"}, "the row of a table that was only dropped")

        for table, statements in stories.items():
            database.rows(";".join(statements).format(t=table))
            expect_stop(node, table)
            excluded += f",public.{table}.code"
            node.change("one", {"column.exclude.list": excluded})
            equal(first_row(node, table), {"id": 1}, f"the row of {table}")


@case(seconds=600, needs=())
def wildcards_for_a_column_that_was_renamed_unseen():
    story = "create table {0} (id int primary key, pin text); alter table {0} rename pin to code; insert into {0} values (1, 'sesame')".format
    with logical_postgres() as database, ConnectNode() as node:
        database.rows("create table log_a (id int primary key, ip text); create table log_b (id int primary key); alter table log_b add n int;"
                      f"insert into log_b values (1, 2); {story('early')}")  # fmt: skip
        others = r".*\.late\.(pin|puk),.*\.password,public\.log_.*\.ip"
        node.create("one", config_of(database, "one", {"column.exclude.list": f"public.early.pin.*,{others}"}))
        expect_stop(node, "early")
        node.change("one", {"column.exclude.list": f"public.early.code,{others}"})
        equal(first_row(node, "log_b"), {"id": 1, "n": 2}, "the row of a table that broad patterns need not match")

        database.rows(story("late"))
        expect_stop(node, "late")


@case(seconds=600, needs=())
def patterns_for_a_root_cover_its_partitions():
    partition = "create table cards_{0} partition of cards for values in ({0}); insert into cards values ({0}, 'sesame', 'sesame')".format
    with logical_postgres() as database, ConnectNode() as node:
        database.rows(f"create table cards (id int primary key, pin text, mail text) partition by list (id); {partition(0)}")
        database.rows("create table cards_x (id int primary key, pin text); insert into cards_x values (1, 'p')")
        start(node, database, "one", {"table.include.list": "public.cards_.*", "column.exclude.list": "public.cards.pin",
                                      "column.mask.with.3.chars": "public.cards.mail", "snapshot.after.migration": "false"})  # fmt: skip

        # Each story is one transaction, so no poll of the catalog sees the last two as partitions.
        for number, ending in enumerate(("", "drop table cards_2", "alter table cards detach partition cards_3"), 1):
            database.rows(f"{partition(number)}; {ending}")
        for number in range(4):
            equal(first_row(node, f"cards_{number}"), {"id": number, "mail": "***"}, "the row of a partition")

        equal(first_row(node, "cards_x"), {"id": 1, "pin": "p"}, "the row of a table that is no partition")

        stop(node, database, "one")
        database.rows("update cards_x set pin = 'q'; drop table cards_x; update cards_1 set pin = 'sesame!'; drop table cards_1")
        database.rows(f"alter table cards rename pin to code; {partition(4)}; drop table cards_4; alter table cards rename code to pin")
        node.resume("one")
        expect_stop(node, "cards_4")
        node.change("one", {"column.exclude.list": "public.cards.pin,public.cards.code"})
        equal(first_row(node, "cards_4"), {"id": 4, "mail": "***"}, "the row with the renamed column")
        equal(values_of(node.wait_records("one.public.cards_1", 2))[1]["after"], {"id": 1, "mail": "***"}, "the row of a known, dropped partition")
        equal(values_of(node.wait_records("one.public.cards_x", 2))[1]["after"], {"id": 1, "pin": "q"}, "the row of another known, dropped table")

        database.rows(f"{partition(5)}; drop table cards")
        expect_stop(node, "cards_5", "id")
        node.change("one", {"column.safe.list": "public.cards_5.id"})
        equal(first_row(node, "cards_5"), {"id": 5, "mail": "***"}, "the row of a partition that went with its root")


@case(seconds=600, needs=())
def a_column_that_is_renamed_into_the_include_list():
    with logical_postgres() as database, ConnectNode() as node:
        for table in ("cards", "people"):
            database.rows(f"create table {table} (id int primary key, code text, pin text)")
        database.rows("create table orders (id int primary key, code int); insert into orders values (1, 1)")
        # Each omitted column takes an offset, and these are more than one batch of records can hold.
        columns = ", ".join(f"c{number} int" for number in range(100))
        database.rows(";".join(f"create table wide{number} (id int primary key, {columns})" for number in range(80)))
        start(node, database, "one", {"column.include.list": ".*id,.*code", "snapshot.after.migration": "false"})

        database.rows("insert into people values (1, 'c', 'sesame'); alter table people rename code to old; alter table people rename pin to puk")
        equal(first_row(node, "people"), {"id": 1, "code": "c"}, "the row from before a column left the list")

        # The usual way to change a column's type.
        database.rows("alter table orders add wider bigint; update orders set wider = code; insert into wide0 values (1)")
        first_row(node, "wide0")
        database.rows("alter table orders drop code; alter table orders rename wider to code")
        database.rows("insert into orders values (2, 2); insert into wide1 values (1)")
        equal(first_row(node, "wide1"), {"id": 1}, "the row after the migration")

        stop(node, database, "one")
        database.rows("alter table cards drop code; alter table cards rename pin to code; insert into cards values (1, 'sesame')")
        node.resume("one")
        expect_stop(node, "cards")
        check("out of column.include.list" in node.wait_failed("one"), "the advice names another list")
        node.change("one", {"column.safe.list": "public.cards.code"})
        equal(first_row(node, "cards"), {"id": 1, "code": "sesame"}, "the row with a column that is declared safe")


@case(seconds=600, needs=())
def a_column_is_filled_by_its_default_and_renamed_unseen():
    """No row is written under the hidden name, so only the table's second snapshot would have the values."""
    defaults = {"constant": "default 'sesame'", "volatile": "not null default 'sesame' || random()"}
    stories = {name: [f"alter table {{t}} add api_token text {default}", "alter table {t} rename api_token to code", "alter table {t} add more int"]
               for name, default in defaults.items()}  # fmt: skip
    stories |= {f"{name}_at_once": [";".join(statements)] for name, statements in stories.items()}
    for version in (15, 18):
        with logical_postgres(version=version) as database, ConnectNode() as node:
            database.rows(";".join(f"create table {table} (id int primary key); insert into {table} values (1)" for table in ("plain", *stories)))
            start(node, database, "one", {"column.exclude.list": ".*token"})

            migrate_unseen(node, database, "plain", [f"alter table {{t}} add {name} text {default}" for name, default in reversed(defaults.items())])
            equal(list(values_of(node.wait_records("one.public.plain", 2))[1]["after"]), ["id", "volatile", "constant"], "the added columns")

            for table, statements in stories.items():
                migrate_unseen(node, database, table, statements)
                stop_and_exclude(node, table)
                equal(values_of(node.wait_records(f"one.public.{table}", 2))[1]["after"], {"id": 1, "more": None}, f"the row of {table}")


@case(seconds=600, needs=())
def one_transaction_creates_a_table_and_fills_and_renames_a_column():
    columns = "id serial primary key, state text not null default 'new'"
    plain = f"create table {{t}} ({columns})"
    partitioned = f"{plain} partition by list (id); create table {{t}}_1 partition of {{t}} for values in (1)"
    defaults = {"constant": "default 'sesame'", "volatile": "not null default 'sesame' || random()"}
    usual = ("alter table {t} add a text; update {t} set a = 'a'; alter table {t} alter a set default ''; alter table {t} alter a set not null;"
             "alter table {t} add b text not null default 'b'")  # fmt: skip

    def migrate(table, create, statements):
        whole = f"{create}; insert into {{t}} values (1); {statements}; alter table {{t}} add more int; update {{t}} set more = 2"
        migrate_unseen(node, database, table, [whole])

    def updated_row(table, records):
        return values_of(node.wait_records(f"one.public.{table}", records))[records - 1]["after"]

    for version in (15, 18):
        with logical_postgres(version=version) as database, ConnectNode() as node:
            database.rows("create table first (id int primary key)")
            start(node, database, "one", {"column.exclude.list": ".*pin", "snapshot.after.migration": "false"})

            # The table's new file says nothing about a default that is as old as the table.
            rewritten = "alter table {t} alter state set not null; alter table {t} alter id type bigint"
            migrate("rewritten", plain.replace("not null ", ""), rewritten)
            equal(updated_row("rewritten", 2), {"id": 1, "state": "new", "more": 2}, "the row of a rewritten table")

            for kind, create, suffix in ("plain", plain, ""), ("parted", partitioned, "_1"):
                migrate(kind, create, usual)
                equal(updated_row(kind + suffix, 3), {"id": 1, "state": "new", "a": "a", "b": "b", "more": 2}, "the added columns")

                for name, default in defaults.items():
                    table = f"{kind}_{name}"
                    migrate(table, create, f"{ADD} {default}; {RENAME}")
                    stop_and_exclude(node, table + suffix)
                    equal(updated_row(table + suffix, 2), {"id": 1, "state": "new", "more": 2}, f"the row of {table}")


@case(seconds=600, needs=())
def a_new_partitioned_table_is_filled_by_a_default_and_renamed_unseen():
    """The parent has no rows, so only its partitions show that the default has filled them."""
    create = ["create table {t} (id int primary key) partition by list (id)",
              "create table {t}_half partition of {t} for values in (1) partition by list (id)",
              "create table {t}_1 partition of {t}_half for values in (1)", "insert into {t} values (1)"]  # fmt: skip
    finish = ["alter table {t} add more int", "update {t} set more = 2"]
    defaults = {"constant": "default 'sesame'", "volatile": "not null default 'sesame' || random()"}
    usual = ["alter table {t} add a text; update {t} set a = 'a'; alter table {t} alter a set default ''; alter table {t} alter a set not null",
             "alter table {t} add b text not null default 'b'"]  # fmt: skip
    for version in (15, 18):
        with logical_postgres(version=version) as database, ConnectNode() as node:
            database.rows("create table first (id int primary key)")
            start(node, database, "one", {"column.exclude.list": ".*pin", "snapshot.after.migration": "false"})

            migrate_unseen(node, database, "usual", [*create, *usual, *finish])
            equal(values_of(node.wait_records("one.public.usual_1", 3))[2]["after"], {"id": 1, "a": "a", "b": "b", "more": 2}, "the added columns")

            for table, default in defaults.items():
                migrate_unseen(node, database, table, [*create, f"{ADD} {default}", RENAME, *finish])
                stop_and_exclude(node, f"{table}_1")
                equal(values_of(node.wait_records(f"one.public.{table}_1", 2))[1]["after"], {"id": 1, "more": 2}, f"the row of {table}")


@case(seconds=600, needs=())
def a_child_leaves_before_the_first_hidden_column_of_its_parent_is_seen():
    inheriting = "create table {t} (id int primary key); create table {t}_1 (primary key (id)) inherits ({t})"
    partitioned = "create table {t} (id int primary key) partition by list (id); create table {t}_1 partition of {t} for values in (1)"
    insert, drop = "insert into {t}_1 values (1, 'sesame')", "drop table {t}_1"
    stories = {
        "dropped": (inheriting, [ADD, insert, drop]),
        "disowned": (inheriting, [ADD, insert, "alter table {t}_1 no inherit {t}"]),
        "expired": (partitioned, [ADD, insert, drop]),
        "detached": (partitioned, [ADD, insert, "alter table {t} detach partition {t}_1"]),
        "renamed": (inheriting, [ADD, RENAME, insert, drop]),
    }
    with logical_postgres() as database, ConnectNode() as node:
        for table, (create, _) in stories.items():
            database.rows(create.format(t=table))
        # A dropped table counts as everybody's child if it is newer than all that remain.
        database.rows("create table plain (id int primary key, pin text); create table newest (id int primary key)")
        excluded = ",".join(f"public.{table}.pin" for table in stories)
        start(node, database, "one", {"column.exclude.list": excluded, "snapshot.after.migration": "false"})

        # Once this row has arrived, the offsets have what the connector saw at its start.
        database.rows("insert into plain values (1, 'public')")
        first_row(node, "plain")

        for table, (_, statements) in stories.items():
            migrate_unseen(node, database, table, statements)
            if RENAME in statements:
                stop_and_exclude(node, f"{table}_1")
            equal(first_row(node, f"{table}_1"), {"id": 1}, f"the row of the child of {table}")

        migrate_unseen(node, database, "plain", ["insert into plain values (2, 'public')", "drop table plain"])
        equal(values_of(node.wait_records("one.public.plain", 2))[1]["after"]["pin"], "public", "the column of a table that was nobody's child")


@case(seconds=600, needs=())
def a_parent_is_dropped_with_its_children_before_its_hidden_column_is_seen():
    create = ["create table {t} (id int primary key) partition by list (id)", "create table {t}_0 partition of {t} for values in (0)"]
    partition, drop = "create table {t}_1 partition of {t} for values in (1)", "drop table {t}"
    stories = {"known_0": [ADD, RENAME, "insert into {t} values (0, 'sesame')", drop],
               "newer_1": [ADD, RENAME, partition, INSERT, drop],
               "unseen_1": [*create, ADD, RENAME, partition, INSERT, drop],
               "several_1": [*create, ADD, partition, "insert into {t} values (1, 'sesame')", drop]}  # fmt: skip
    for child, statements in stories.items():
        table = child.partition("_")[0]
        with logical_postgres() as database, ConnectNode() as node:
            database.rows(";".join(create).format(t=table if table in ("known", "newer") else "other"))
            database.rows("create table first (id int primary key, n int); insert into first values (1)")
            pattern = "public.(several|first).pin" if table == "several" else f"public.{table}.pin"
            start(node, database, "one", {"column.exclude.list": pattern, "column.safe.list": ".*id"})
            first_row(node, "first")

            migrate_unseen(node, database, table, statements)
            stop_and_exclude(node, child, "pin" if table == "several" else "code")
            has_no_secret(node, child)


@case(seconds=600, needs=())
def a_rename_that_waits_for_a_standby():
    """The slot sends the change before the catalog shows the rename."""
    with logical_postgres(synchronous_standby_names="absent", synchronous_commit="local") as database, ConnectNode() as node:
        database.rows(CREATE.format(t="cards"))
        start(node, database, "one", {"column.exclude.list": "public.cards.pin"})
        with pgwire.Connection(database.port) as application:
            application.socket.sendall(pgwire.message("Q", f"set synchronous_commit = on; {RENAME}; {INSERT}\0".format(t="cards").encode()))
            expect_stop(node, "cards")


@case(seconds=600, needs=())
def patterns_for_a_parent_cover_the_tables_that_inherit():
    child = "create table {0} (own int, primary key (id)) inherits ({1}); insert into {0} values (1, 'sesame', 'sesame')".format
    with logical_postgres() as database, ConnectNode() as node:
        database.rows(f"create table people (id int primary key, pin text, mail text); {child('staff', 'people')}; {child('chiefs', 'staff')}")
        start(node, database, "one", {"column.exclude.list": "public.people.pin", "column.mask.with.3.chars": "public.people.mail"})
        database.rows(f"{child('guests', 'people')}; {child('gone', 'people')}; drop table gone")
        migrate_unseen(node, database, "people", [child("brief", "people"), "alter table brief no inherit people"])
        database.rows("alter table guests no inherit people; update guests set own = 2")
        for table in ("staff", "chiefs", "gone", "brief"):
            equal(first_row(node, table), {"id": 1, "mail": "***", "own": None}, f"the row of {table}")
        check("sesame" not in str(node.wait_records("one.public.guests", 2)), "the hidden values of a former child were sent")

        migrate_unseen(node, database, "people", [RENAME, child("later", "people")])
        expect_stop(node, "later")


@case(seconds=600, needs=())
def a_hidden_column_in_a_key():
    with logical_postgres() as database, ConnectNode() as node:
        database.rows("create table people (id int, mail text primary key); alter table people replica identity full;"
                      "insert into people values (1, 'sesame')")  # fmt: skip
        for key in ("column.exclude.list", "column.mask.with.3.chars"):
            refusal = node.expect(400, "POST", "/connectors", {"name": "one", "config": config_of(database, "one", {key: ".*mail"})})
            check("mail of public.people is hidden, but it is a part of the key" in refusal["message"], f"the refusal: {refusal}")
        equal(node.problems(config_of(database, "one", {"column.exclude.list": ".*mail", "column.safe.list": ".*mail"})), {}, "an approved key")

        # An include list may omit the first key, but no omitted column joins a key later.
        keyless = "create table {0} (id int, mail text); alter table {0} replica identity full".format
        database.rows(f"{keyless('masked')}; {keyless('omitted')}; create table orders (number int primary key, id int)")
        keys = "public.people:id"
        start(node, database, "one", {"column.mask.with.3.chars": ".*mail", "column.include.list": ".*id,public.(people|masked|new).mail",
                                      "message.key.columns": keys})  # fmt: skip
        database.rows("insert into orders values (7, 1)")
        equal(node.wait_records("one.public.orders", 1)[0]["key"], '{"number":7}', "the key that the include list omits")
        database.rows("alter table orders drop number, add number bigserial primary key; insert into orders values (2)")
        wait_for(lambda: '"id":2' in str(node.records("one.public.orders")), "a row with the wider key", TIMEOUT)

        for table in ("masked", "omitted", "new"):
            database.rows(f"{keyless(table) * (table == 'new')}; create unique index on {table} (mail); insert into {table} values (1, 'sesame')")
            check(f"mail of public.{table} is hidden" in node.wait_failed("one"), f"the trace at {table}")
            keys += f";public.{table}:id"
            node.change("one", {"message.key.columns": keys})
            has_no_secret(node, table)


@case(seconds=600, needs=())
def a_renamed_column_joins_a_key():
    with logical_postgres() as database, ConnectNode() as node:
        database.rows("create table cards (id int, pin text); alter table cards replica identity full")
        start(node, database, "one", {"column.exclude.list": "public.cards.pin"})
        migrate_unseen(node, database, "cards", [RENAME, "create unique index on cards (code)", INSERT])
        stop_and_exclude(node, "cards")
        wait_for(lambda: "code of public.cards is hidden" in node.wait_failed("one"), "the stop at the key", TIMEOUT)
        equal(node.records("one.public.cards"), [], "the records")


@case(seconds=600, needs=())
def a_rename_a_drop_and_an_add_put_no_hidden_column_into_keys():
    """The unread change has `a` where the hidden column is today, and that one has a unique index by then."""
    migration = "alter table cards rename pin to puk; alter table cards drop a; alter table cards add b text"
    with logical_postgres() as database, ConnectNode() as node:
        database.rows("create table cards (id int, a text, pin text, note text); alter table cards replica identity full")
        start(node, database, "one", {"column.exclude.list": "public.cards.pin,public.cards.puk", "column.safe.list": "public.cards.b"})
        migrate_unseen(node, database, "cards", ["insert into cards values (1, 'a', 'sesame')", f"{migration}; create unique index on cards (puk)",
                                                 "insert into cards values (2, 'sesame!')"])  # fmt: skip

        check("puk of public.cards is hidden, but it is a part of the key" in node.wait_failed("one"), "the task's trace")
        node.change("one", {"message.key.columns": "public.cards:id"})
        check("sesame" not in str(node.wait_records("one.public.cards", 2)), "the hidden value was sent")


@case(seconds=600, needs=())
def a_hidden_column_takes_the_place_or_the_name_of_a_key():
    stories = {"moved": ["insert into {t} values (1, 'k', 'sesame')",
                         "alter table {t} rename pin to puk; alter table {t} drop code; alter table {t} add b text primary key default 'k'"],
               "named": ["alter table {t} drop code; alter table {t} rename pin to code; alter table {t} add primary key (code)",
                         "insert into {t} values (1, 'sesame')"]}  # fmt: skip
    with logical_postgres() as database, ConnectNode() as node:
        for table in stories:
            database.rows(f"create table {table} (id int, code text primary key, pin text); alter table {table} replica identity full")
        excluded = "public.moved.pin,public.moved.puk,public.named.pin"
        start(node, database, "one", {"column.exclude.list": excluded, "column.safe.list": "public.moved.(code|b)"})

        def outcome():
            return node.records("one.public.moved") or [task["trace"] for task in node.status("one")["tasks"] if task["state"] == "FAILED"]

        migrate_unseen(node, database, "moved", stories["moved"])
        said = str(wait_for(outcome, "a record or a stop", TIMEOUT))
        check("sesame" not in said and "pin of public.moved is hidden" in said, said)
        node.change("one", {"message.key.columns": "public.moved:id"})
        has_no_secret(node, "moved")

        migrate_unseen(node, database, "named", stories["named"])
        stop_and_exclude(node, "named")
        wait_for(lambda: "code of public.named is hidden" in node.wait_failed("one"), "the stop at the key", TIMEOUT)
        equal(node.records("one.public.named"), [], "the records")


@case(seconds=900, needs=())
def what_the_catalog_does_not_prove_stops_the_task():
    swap = "alter table {t} drop a; alter table {t} rename pin to a; alter table {t} add pin text"
    child = "create table {t}_1 (primary key (id)) inherits ({t})"
    stories = {
        "parent": ([f"{RENAME}; {child}; insert into {{t}}_1 (id, code) values (1, 'sesame'); drop table {{t}}_1; analyze {{t}}"], "parent_1.code"),
        "dropped": ([swap, "insert into {t} values (1, 'sesame')", "drop table {t}"], "dropped.a"),
        "generated": ([RENAME, INSERT, "alter table {t} alter a drop expression"], "generated.code"),
        "second": (["alter table {t} add puk text", "alter table {t} rename puk to code", "alter table {t} add more int", INSERT], "second.code"),
        "twice": (["alter table {t} rename pin to b", "insert into {t} (id, b) values (1, 'sesame')", "alter table {t} rename b to code", ADD,
                   "insert into {t} (id, code) values (2, 'sesame')"], "twice.b twice.code"),
        "created": (["create table {t} (id int primary key, pin text not null); " + f"{RENAME}; {INSERT}"], "created.code"),
    }  # fmt: skip
    with logical_postgres() as database, ConnectNode() as node:
        for table in list(stories)[:-1]:
            generated = " generated always as ('g') stored" * (table == "generated")
            database.rows(f"create table {table} (id int primary key, a text{generated}, pin text)")
        start(node, database, "one", {"column.exclude.list": r".*\.puk," + ",".join(f"public.{table}.pin" for table in stories),
                                      "column.safe.list": r".*\.id,.*\.more,public.parent_1.a", "snapshot.after.migration": "false"})  # fmt: skip

        for table, (statements, exposed) in stories.items():
            migrate_unseen(node, database, table, statements)
            for name in exposed.split():
                stop_and_exclude(node, *name.split("."))
            has_no_secret(node, exposed.partition(".")[0])


@case(seconds=600, needs=())
def a_schema_does_not_show_the_default_of_a_hidden_column():
    with logical_postgres() as database, ConnectNode() as node:
        database.rows("create table cards (id int primary key, code text not null, pin text not null default 'sesame')")
        start(node, database, "one", {"column.exclude.list": "public.cards.pin", "value.converter.schemas.enable": "true"})
        migrate_unseen(node, database, "cards", ["insert into cards values (1, 'c')", "alter table cards drop code", RENAME])
        has_no_secret(node, "cards")


@case(seconds=600, needs=())
def a_hidden_name_that_only_another_partition_has_shown():
    with logical_postgres() as database, ConnectNode() as node:
        database.rows("create table cards (id int primary key) partition by list (id); create table cards_0 partition of cards for values in (0)")
        start(node, database, "one", {"column.exclude.list": ".*pin", "snapshot.after.migration": "false"})
        migrate_unseen(node, database, "cards", [ADD, "insert into cards values (0, 'sesame')", RENAME, "alter table cards add more int",
                                                 "create table cards_1 partition of cards for values in (1)", INSERT])  # fmt: skip
        expect_stop(node, "cards_1")


@case(seconds=600, needs=())
def a_hidden_name_crosses_a_detach():
    root = "create table {t} (id int primary key) partition by list (id)"
    zero, one = (f"create table {{t}}_{n} partition of {{t}} for values in ({n})" for n in (0, 1))
    nested = f"{one} partition by list (id); create table {{t}}_2 partition of {{t}}_1 default"
    detach_zero, detach_one = (f"alter table {{t}} detach partition {{t}}_{n}" for n in (0, 1))
    show, rename = "insert into {t} values (0, 'sesame')", f"{RENAME}; alter table {{t}} add more int"
    # The partition that would expose the column. Only partition 0 has it under its hidden name.
    stories = {"unseen_1": [root, ADD, zero, detach_zero, rename, one, INSERT],
               "before_1": [ADD, show, detach_zero, rename, one, INSERT],
               "nested_2": [ADD, show, rename, nested, INSERT, detach_one],
               "after_1": [ADD, show, rename, one, INSERT, detach_one]}  # fmt: skip
    for child, statements in stories.items():
        table = child.partition("_")[0]
        with logical_postgres() as database, ConnectNode() as node:  # one story's tables would pass for parents in the next
            database.rows(CREATE.format(t="other") if root in statements else f"{root}; {zero}".format(t=table))
            start(node, database, "one", {"column.exclude.list": ".*pin", "column.safe.list": ".*more,public.nested_2.id",
                                          "snapshot.after.migration": "false"})  # fmt: skip
            migrate_unseen(node, database, table, ["; ".join(statements)])
            stop_and_exclude(node, child)
            has_no_secret(node, child)


@case(seconds=600, needs=())
def a_new_partition_outlives_its_root():
    with logical_postgres() as database, ConnectNode() as node:
        database.rows(f'{CREATE.format(t="cards")} partition by list (id); create table plain (id int primary key)')
        start(node, database, "one", {"column.exclude.list": "public.cards.pin", "snapshot.after.migration": "false"})
        database.rows("insert into plain values (1)")
        first_row(node, "plain")  # now the offsets have the root's column

        migrate_unseen(node, database, "cards", ["create table cards_1 partition of cards default; insert into cards values (1, 'sesame');"
                                                 "alter table cards detach partition cards_1; drop table cards"])  # fmt: skip
        equal(first_row(node, "cards_1"), {"id": 1}, "the row of the partition")


PARTITION, DETACH = "create table {t}_1 partition of {t} for values in (1)", "alter table {t} detach partition {t}_1"
ROOT = "create table {t} (id int primary key) partition by list (id)"
INSERT_CHILD, RENAME_CHILD = "insert into {t}_1 values (1, 'sesame')", "alter table {t}_1 rename pin to code"


def expect_stop_at_former_child(table, pattern, before, statements, column="code", safe=".*id,.*more"):
    """Each story has its own database, because one story's tables would pass for relatives in the next."""
    with logical_postgres() as database, ConnectNode() as node:
        database.rows("; ".join([*before, "create table plain (id int primary key)"]).format(t=table))
        start(node, database, "one", {"column.exclude.list": pattern, "column.safe.list": safe, "snapshot.after.migration": "false"})
        database.rows("insert into plain values (1)")
        first_row(node, "plain")  # now the offsets have what the connector saw at its start

        migrate_unseen(node, database, table, ["; ".join(statements)])
        stop_and_exclude(node, f"{table}_1", column)
        has_no_secret(node, f"{table}_1")


@case(seconds=600, needs=())
def a_partition_outlives_the_root_that_had_its_hidden_name():
    drop = "drop table {t}"
    expect_stop_at_former_child("early", ".*pin", [ROOT, ADD], [PARTITION, RENAME, INSERT, DETACH, drop])
    expect_stop_at_former_child("late", "public.late.pin", [ROOT, ADD], [PARTITION, DETACH, RENAME_CHILD, INSERT_CHILD, drop])
    expect_stop_at_former_child("added", "public.added.pin", [ROOT], [ADD, PARTITION, INSERT_CHILD, DETACH, drop], "pin")


@case(seconds=600, needs=())
def a_partition_outlives_the_sibling_that_showed_its_hidden_name():
    sibling = "create table {t}_0 partition of {t} for values in (0)"
    show = [ADD, "insert into {t} values (0, 'sesame')", RENAME, "alter table {t} add more int"]
    leave = [INSERT, DETACH, "drop table {t}"]
    expect_stop_at_former_child("newer", ".*pin", [ROOT, sibling], [*show, PARTITION, *leave])
    expect_stop_at_former_child("known", ".*pin", [ROOT, sibling, PARTITION], [*show, *leave])


@case(seconds=600, needs=())
def a_parent_is_analyzed_after_its_unseen_child_has_left():
    tables = ["create table {t} (id int primary key)", "create table {t}_1 (id int primary key)"]
    story = ["alter table {t}_1 inherit {t}", ADD, INSERT_CHILD, "alter table {t}_1 no inherit {t}", "analyze {t}"]
    expect_stop_at_former_child("cards", "public.cards.pin", tables, story, "pin")

    wider = [table.replace("key)", "key, more int)") for table in tables]
    renamed = [*story[:2], story[3], RENAME_CHILD, "insert into {t}_1 values (1, 0, 'sesame')", story[4]]
    expect_stop_at_former_child("renamed", "public.renamed.pin", wider, renamed)


@case(seconds=600, needs=())
def a_new_partition_renames_its_hidden_column_after_the_detach():
    root, story = f"{CREATE} partition by list (id)", [PARTITION, DETACH, RENAME_CHILD, INSERT_CHILD]
    expect_stop_at_former_child("named", "public.named.pin", [root], story)
    expect_stop_at_former_child("granted", ".*pin", [root], [*story, "grant select on {t}_1 to public"])


@case(seconds=600, needs=())
def a_column_is_dropped_before_a_new_partition_leaves():
    root = "create table {t} (%s, more int, pin text) partition by list (id)"
    second, first = root % "id int primary key, old int", root % "old int, id int primary key"
    drop, insert = "alter table {t} drop old", "insert into {t}_1 values (1, 0, 'sesame')"
    story = [PARTITION, drop, DETACH, RENAME_CHILD, insert]
    expect_stop_at_former_child("second", "public.second.pin", [second], story)
    expect_stop_at_former_child("first", "public.first.pin", [first], story)

    # The dropped column is the hidden one, and only the change has its last name.
    story = [PARTITION, RENAME, INSERT, "alter table {t} drop code", DETACH, "drop table {t}"]
    expect_stop_at_former_child("itself", "public.itself.pin", [ROOT, ADD], story, safe=".*id")


@case(seconds=600, needs=())
def a_new_child_inherits_the_hidden_column_after_one_of_its_own():
    # With a TOAST table from the start, the catalog proves that the parent's new column was never renamed.
    parent = "create table {t} (id int primary key, more text, furthermore int)"
    leave = ["create table {t}_1 (own int, primary key (id)) inherits ({t})", ADD, "alter table {t}_1 no inherit {t}"]
    insert, drop = "insert into {t}_1 (id, %s) values (1, 'sesame')", "drop table {t}"
    expect_stop_at_former_child("renamed", "public.renamed.pin", [parent], [*leave, RENAME_CHILD, insert % "code"])
    expect_stop_at_former_child("orphan", "public.orphan.pin", [parent], [*leave, insert % "pin", drop], "pin")
    expect_stop_at_former_child("twice", "public.twice.pin", [parent], [*leave, RENAME_CHILD, insert % "code", drop])


@case(seconds=600, needs=())
def a_guessed_parent_approves_no_column():
    root = "create table %s (id int primary key, more int, pin text%s) partition by list (id)"
    story = ["drop table other", PARTITION, DETACH, RENAME_CHILD, "insert into {t}_1 values (1, 0, 'sesame')"]
    roots = [root % ("other", ", code text"), root % ("{t}", "")]
    expect_stop_at_former_child("cards", r".*\.pin", roots, story, safe=".*id,.*more,public.other.code")


@case(seconds=600, needs=())
def a_dropped_root_is_forgotten_once_the_slot_has_passed_it():
    with logical_postgres() as database, ConnectNode() as node:
        database.rows(f'{CREATE.format(t="cards")} partition by list (id); create table plain (id serial primary key)')
        start(node, database, "one", {"column.exclude.list": r".*\.pin", "snapshot.after.migration": "false"})
        database.rows("insert into plain default values")
        first_row(node, "plain")  # now the offsets have the root's hidden column

        migrate_unseen(node, database, "cards", ["drop table {t}", "insert into plain default values"])
        node.wait_records("one.public.plain", 2)
        [[lsn]] = database.rows("select pg_current_wal_insert_lsn()")

        def has_slot_passed():
            database.rows("checkpoint")  # the slot restarts only where the log lists the running transactions
            database.rows("insert into plain default values")
            return database.rows(f"select from pg_replication_slots where restart_lsn > '{lsn}'")

        wait_for(has_slot_passed, "the slot to pass the drop", TIMEOUT, 0.5)
        create = "create table {t} (a int, b int, note text); alter table {t} add primary key (a, b)"
        migrate_unseen(node, database, "pairs", [f"{create}; insert into {{t}} values (1, 2, 'n')"])
        equal(first_row(node, "pairs"), {"a": 1, "b": 2, "note": "n"}, "the row of the new table")


@case(seconds=600, needs=())
def a_new_partition_leaves_a_partition_that_hides_a_column():
    middle = "create table cards partition of root default partition by list (id)"
    with logical_postgres() as database, ConnectNode() as node:
        database.rows(f'{CREATE.format(t="root")} partition by list (id); {middle}')
        start(node, database, "one", {"column.exclude.list": "public.cards.pin", "snapshot.after.migration": "false"})
        migrate_unseen(node, database, "cards", [PARTITION, INSERT_CHILD, DETACH])
        equal(first_row(node, "cards_1"), {"id": 1}, "the row of the partition")


@case(seconds=600, needs=())
def new_tables_do_not_pass_for_partitions_of_a_dropped_root():
    stories = {"fresh": "", "keyed": "alter table {t} alter id set default 1", "noted": "alter table {t} alter note set not null"}
    with logical_postgres() as database, ConnectNode() as node:
        database.rows(f'{CREATE.format(t="cards")} partition by list (id)')
        start(node, database, "one", {"column.exclude.list": "public.cards.pin", "snapshot.after.migration": "false"})
        create = "create table {t} (id int primary key, note text)"
        statements = [f"{create}; {change}; insert into {{t}} values (1, 'n')".format(t=table) for table, change in stories.items()]
        migrate_unseen(node, database, "cards", [*statements, "drop table {t}"])
        for table in stories:
            equal(first_row(node, table), {"id": 1, "note": "n"}, f"the row of {table}")


@case(seconds=600, needs=())
def a_new_partition_that_is_detached_or_whose_hidden_name_is_reused():
    partition = "create table {t}_1 partition of {t} for values in (1)"
    stories = {"detached": [RENAME, partition, INSERT, "alter table {t} detach partition {t}_1"],
               "reused": [RENAME, ADD, partition, INSERT, "alter table {t} drop code"]}  # fmt: skip
    with logical_postgres() as database, ConnectNode() as node:
        for table in stories:
            database.rows(f'{CREATE.format(t=table)} partition by list (id)')
        start(node, database, "one", {"column.exclude.list": "public.detached.pin,public.reused.pin"})
        for table, statements in stories.items():
            migrate_unseen(node, database, table, statements)
            stop_and_exclude(node, f"{table}_1")
            has_no_secret(node, f"{table}_1")


@case(seconds=600, needs=())
def a_connector_that_has_sent_a_hidden_key_only_warns():
    with logical_postgres() as database, contextlib.ExitStack() as stack:
        with previous_release():
            node = stack.enter_context(ConnectNode())
        database.rows("create table people (mail text primary key); create table cards (number text primary key, id int)")
        database.rows("create table visits (mail text primary key) partition by list (mail); create table early partition of visits default")
        start(node, database, "one", {"column.exclude.list": ".*mail", "table.exclude.list": "public.visits", "snapshot.mode": "no_data"})
        database.rows("insert into people values ('a')")
        node.wait_records("one.public.people", 1)

        node.broker.stop()
        database.rows("insert into people values ('b')")
        node.start().wait_records("one.public.people", 2)
        equal(node.wait_trace("one", "mail of public.people is hidden")["state"], "RUNNING", "the upgraded task")
        database.rows("create table late partition of visits for values in ('l'); insert into visits values ('l')")
        node.wait_records("one.public.late", 1)

        # This column has been in the keys all the time, so hiding it in the values exposes nothing.
        node.change("one", {"column.exclude.list": ".*mail,public.cards.number"})
        database.rows("insert into cards values ('c', 1)")
        equal(first_row(node, "cards"), {"id": 1}, "the row")
        equal(node.wait_trace("one", "number of public.cards is hidden")["state"], "RUNNING", "the task with a new exclusion")


@case(seconds=600, needs=())
def a_parent_that_joins_the_lists_has_sent_no_keys():
    with logical_postgres() as database, ConnectNode() as node:
        database.rows("create table people (mail text primary key); create table staff (id int primary key) inherits (people)")
        database.rows("create table visits (mail text primary key) partition by list (mail); create table rest partition of visits default")
        start(node, database, "one", {"column.exclude.list": ".*mail", "table.include.list": "public.staff", "publish.via.partition.root": "true"})
        database.rows("insert into staff values ('sesame', 1)")
        has_no_secret(node, "staff")

        node.change("one", {"table.include.list": "public.staff,public.visits"})
        node.wait_trace("one", "mail of public.visits is hidden")
        database.rows("insert into visits values ('sesame')")
        check("mail of public.visits is hidden" in node.wait_failed("one"), "the task's trace")
        equal(node.records("one.public.visits"), [], "the records")


@case(seconds=600, needs=())
def a_key_that_is_new_when_the_first_column_is_hidden():
    with logical_postgres() as database, ConnectNode() as node:
        database.rows("create table cards (id int primary key, pin text); create table people (mail text primary key, id int)")
        start(node, database, "one")
        database.rows("insert into cards values (1); insert into people values ('a')")
        node.wait_records("one.public.people", 1)

        stop(node, database, "one")
        node.change("one", {"column.exclude.list": "public.cards.pin,public.people.mail", "message.key.columns": "public.cards:id,pin"})
        node.resume("one")
        database.rows("insert into people values ('b')")
        node.wait_records("one.public.people", 2)
        database.rows("insert into cards values (2, 'sesame')")
        check("pin of public.cards is hidden" in node.wait_failed("one"), "the task's trace")
        has_no_secret(node, "cards")


@case(seconds=600, needs=())
def a_pattern_for_a_partition_that_is_sent_as_its_root():
    with logical_postgres() as database, ConnectNode() as node:
        database.rows("create table cards (id int primary key, pin text) partition by list (id); create table rest partition of cards default")
        database.rows("insert into cards values (1, 'sesame')")
        settings = {"column.exclude.list": "public.rest.pin", "publish.via.partition.root": "true"}
        problems = str(node.problems(config_of(database, "one", settings)))
        check("public.rest.pin is sent as public.cards.pin" in problems, f"the refusal of a new connector: {problems}")
        start(node, database, "one", settings | {"column.exclude.list": "public.rest.pin,public.cards.pin"})
        equal(first_row(node, "cards"), {"id": 1}, "the row")

        database.rows("insert into cards values (2)")
        node.wait_records("one.public.cards", 2)
        node.change("one", {"column.exclude.list": "public.rest.pin"})
        equal(node.wait_trace("one", "is sent as public.cards.pin")["state"], "RUNNING", "the task that has begun")


@case(seconds=600, needs=())
def a_new_column_beside_a_pattern_that_has_none():
    filled = "alter table {t} add puk text default 'sesame'"
    stories = {"granted": [filled, "alter table {t} rename puk to code", "grant select, update (code) on {t} to public"],
               "filled": [filled + "; alter table {t} rename puk to code"]}  # fmt: skip
    with logical_postgres() as database, ConnectNode() as node:
        for table in (*stories, "plain"):
            database.rows(CREATE.format(t=table))
        database.rows("create table whole (id int primary key, pin text, puk text); create table open (id int primary key)")
        start(node, database, "one", {"column.exclude.list": r".*\.pin,.*\.puk", "snapshot.after.migration": "false"})
        trace = node.wait_trace("one", "This concerns: public.filled, public.granted, public.plain")["trace"]
        check("public.whole" not in trace and "public.open" not in trace, f"a table that needs no proof: {trace}")

        database.rows("alter table plain add done boolean not null default false; insert into plain values (1)")
        equal(first_row(node, "plain"), {"id": 1, "done": False}, "the row with a column that has a constant default")

        for table, statements in stories.items():
            migrate_unseen(node, database, table, [*statements, "insert into {t} values (1)"])
            stop_and_exclude(node, table)
            has_no_secret(node, table)


@case(seconds=600, needs=())
def a_partition_is_dropped_before_its_changes_are_read():
    detach = "alter table cards detach partition {t}; alter table {t} rename pin to "
    stories = {"plain": ("", None), "renamed": (detach + "code", "code"),
               "swapped": (detach + "x; alter table {t} rename note to pin; alter table {t} rename x to note", "note")}  # fmt: skip
    with logical_postgres() as database, ConnectNode() as node:
        database.rows("create table cards (id int primary key, pin text, note text) partition by list (id)")
        for number, table in enumerate(stories):
            database.rows(f"create table {table} partition of cards for values in ({number})")
        start(node, database, "one", {"column.exclude.list": "public.cards.pin", "snapshot.after.migration": "false"})

        for number, (table, (migration, exposed)) in enumerate(stories.items()):
            migrate_unseen(node, database, table, [f"{migration}; insert into {{t}} values ({number}, 'sesame')", "drop table {t}"])
            if exposed:
                trace = node.wait_trace("one", f"under the name public.{table}.")["trace"]
                check(exposed in trace and not node.records(f"one.public.{table}"), f"the stop at {table}: {trace}")
                node.change("one", {"column.exclude.list": f"public.cards.pin,public.{table}.{exposed}", "column.safe.list": f"public.{table}.*"})
            has_no_secret(node, table)


@case(seconds=600, needs=())
def a_root_gets_a_hidden_column_and_is_dropped_unseen():
    with logical_postgres() as database, ConnectNode() as node:
        database.rows("create table cards (id int primary key) partition by list (id); create table rest partition of cards default")
        start(node, database, "one", {"column.exclude.list": "public.cards.pin", "column.safe.list": "public.rest.id"})
        database.rows("insert into cards values (0)")
        node.wait_records("one.public.rest", 1)

        migrate_unseen(node, database, "cards", [ADD, RENAME, INSERT, "drop table cards"])
        equal(node.wait_trace("one", "under the name public.rest.code.")["state"], "FAILED", "the task")
        has_no_secret(node, "rest")


@case(seconds=600, needs=())
def masks_that_hide_nothing():
    with logical_postgres() as database, ConnectNode() as node:
        database.rows("create table people (id int primary key, mail text, pin text, age int, photo bytea)")
        check("not text" in str(node.problems(config_of(database, "one", {"column.mask.with.3.chars": ".*age"}))), "a mask for a number")

        start(node, database, "one", {"column.mask.hash.MD5.with.salt.NaCl": ".*mail,people.pin", "column.truncate.to.3.chars": ".*photo"})
        for words in ("Pattern 2 of column.mask.hash.MD5 matches no", "Pattern 1 of column.truncate"):
            check("Pattern 1 of column.mask" not in node.wait_trace("one", words)["trace"], "a warning for a pattern that matches")


@case(seconds=600, needs=())
def mistyped_tables():
    with logical_postgres() as database, ConnectNode() as node:
        database.rows("create table items (id int primary key)")
        lists = {"table.include.list": "public.items, public.itmes,items", "schema.include.list": "public,pubilc"}
        warnings = node.warnings(config_of(database, "one", lists))
        check("No table matches 'public.itmes', 'items' in" in warnings["table.include.list"][0], f"the validation's warnings: {warnings}")

        start(node, database, "one", {"replica.identity.autoset.values": "items:FULL", "signal.data.collection": "public.signals", **lists})
        for words in ("matches no captured table", "public.signals is missing", "'public.itmes', 'items' in table.", "matches 'pubilc' in schema."):
            equal(node.wait_trace("one", words)["state"], "RUNNING", "the task that warns")


@case(seconds=600, needs=())
def bytes_that_are_not_utf8():
    with logical_postgres() as server, ConnectNode() as node:
        for name, encoding in ("plain", "SQL_ASCII"), ("windows", "WIN1252"):
            server.rows(f"create database {name} encoding '{encoding}' locale 'C' template template0")
            with pgwire.Connection(server.port, database=name) as database:
                database.rows("set client_encoding = utf8; create table people (id int primary key, name text, note text)")
                database.rows(r"insert into people values (1, 'Zoë', E'\x81')")
            node.create(name, config_of(server, name, {"database.dbname": name}))

        causes = {"plain": "public.people with id=1 has bytes that are not UTF-8 in its column note", "windows": "a row of public.people"}
        for name, words in causes.items():
            check(words in node.wait_failed(name), f"the trace of {name} lacks {words!r}")
            node.change(name, {"column.exclude.list": "public.people.note"})
            equal(values_of(node.wait_records(f"{name}.public.people", 1))[0]["after"], {"id": 1, "name": "Zoë"}, f"the row of {name}")

        with pgwire.Connection(server.port, database="plain") as database:
            database.rows(r"insert into people values (2, E'Ren\xe9e', E'\xff')")
        node.wait_trace("plain", "public.people with id=2 has bytes that are not UTF-8 in its column name")
        node.change("plain", {"invalid.utf8.handling.mode": "windows-1252"})
        equal(values_of(node.wait_records("plain.public.people", 2))[1]["after"], {"id": 2, "name": "Renée"}, "the change in Latin-1")


@case(seconds=600, needs=())
def a_later_table_without_a_key_stays_out_of_a_filtered_publication():
    with logical_postgres() as database, ConnectNode() as node:
        database.rows("create table items (id int primary key)")
        start(node, database, "one", {"publication.autocreate.mode": "filtered"})

        keyed = "create table {0} (id int primary key); insert into {0} values (1)".format
        database.rows("create table bare (id int); insert into bare values (1); create table tree (id int) partition by list (id);"
                      f"create table leaf partition of tree default; {keyed('second')}")  # fmt: skip
        node.wait_records("one.public.second", 1)
        check("ALTER PUBLICATION" not in node.wait_trace("one", "public.bare, public.leaf")["trace"], "advice that would make updates fail")

        stop(node, database, "one")
        database.rows(keyed("third"))
        node.resume("one")
        node.wait_records("one.public.third", 1)

        database.rows("update bare set id = 2; delete from tree; alter table bare add primary key (id)")
        equal(values_of(node.wait_records("one.public.bare", 1))[0]["after"], {"id": 2}, "the row, once its table has a key")


@case(seconds=600, needs=())
def a_refused_schema_names_the_row_with_nan():
    with logical_postgres() as database, ConnectNode() as node:
        database.rows("create table items (id int, mail text, price numeric(5, 2) not null, primary key (id, mail));"
                      "insert into items values (7, 'sesame', 'NaN')")  # fmt: skip
        start(node, database, "one", {"value.converter": "io.confluent.connect.avro.AvroConverter", "column.mask.with.3.chars": ".*mail",
                                      "column.safe.list": ".*mail"})  # fmt: skip

        # The registry has accepted the optional field, and refuses the required one.
        database.rows("insert into items values (8, '', 1)")
        trace = node.wait_failed("one")
        for words in ("one.public.items-value", "public.items with id=7 and mail=... ", "column price has NaN", "compatibility NONE"):
            check(words in trace, f"the trace lacks {words!r}: {trace}")

        node.expect(200, "PUT", "/config/one.public.items-value", {"compatibility": "NONE"})
        stop(node, database, "one")
        node.resume("one")
        node.wait_records("one.public.items", 2)


@case(seconds=600, needs=())
def locks_of_the_application():
    with logical_postgres() as database, ConnectNode() as node, pgwire.Connection(database.port) as application:
        database.rows("create table items (id int primary key); create table beats (id int primary key); insert into beats values (1)")
        config = config_of(database, "one", {"replica.identity.autoset.values": "public.items:FULL", "heartbeat.interval.ms": "500",
                                             "heartbeat.action.query": "update beats set id = 1"})  # fmt: skip
        equal(list(node.problems(config | {"heartbeat.interval.ms": "10s"})), ["heartbeat.interval.ms"], "the problems of an interval with a unit")

        application.rows("begin; table items")
        node.create("one", config)
        node.wait_trace("one", "public.items while another transaction uses it")
        application.rows("commit")
        wait_streaming(database)
        equal(database.rows("select relreplident from pg_class where relname = 'items'"), [["f"]], "the identity")

        # Only the server's own timeout ends the waiting session.
        application.rows("begin; select from beats for update")
        trace = node.wait_trace("one", "heartbeat.action.query has failed")["trace"]
        check("canceling statement" in trace, f"the server has not canceled the heartbeat: {trace}")


if __name__ == "__main__":
    main()
