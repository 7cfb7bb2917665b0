#!/usr/bin/env python3
"""Backups and links carry SQL's views and declared columns, and `cluster compare` sees them."""

import os
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from backup_services_slow_cases import add_user, as_user
from lib.case import case, case_folder, check, equal, main, wait_for
from lib.connect import TIMEOUT
from link_acls import grant, link_as_alice, secured
from link_cli import as_json, comes_to_have, command, create, link
from sites import sites


def rows(site, statement):
    return command(site, "sql", "--format", "csv", statement).stdout.split()[1:]


def define(site):
    create(site, "orders", '{"n": 5}')
    create(site, "other")
    rows(site, "create table orders (n float8); create schema s; create view s.half as select n / 2 as n from orders;"
               "create view s.top as table s.half; create view rest as table other")  # fmt: skip


def compare(source, target, status):
    return command(target, "cluster", "compare", "--with", source.bootstrap, status=status)


@case(needs=(), seconds=300)
def a_backup_carries_them():
    store = case_folder()
    with sites({}, {}, {}) as (source, whole, part, _):
        define(source)
        command(source, "backup", "create", "--to", store)
        restored = as_json(whole, "backup", "restore", "--from", store)
        equal((restored["sql_definitions"], restored["resume_command"], rows(whole, "table s.top")), (5, None, ["2.5"]), "the restore")
        compare(source, whole, 0)

        rows(whole, "alter table orders add m int; drop view rest")
        said = compare(source, whole, 1).stdout
        check("table/orders" in said and "view/public.rest" in said, said)

        said = command(part, "backup", "restore", "--from", store, "--topics", "orders").stderr
        check("'view/public.rest' is left out" in said, said)
        equal(rows(part, "select n, 's'::regnamespace from s.top"), ["2.5,s"], "a view after a restore of its topic")
        command(part, "backup", "restore", "--from", store, "--topics", "orders", "--rename", "orders=earlier")
        equal(rows(part, "select n / 2 from earlier"), ["2.5"], "the columns of a renamed topic")


@case(needs=(), seconds=300)
def a_link_carries_them_there_and_back():
    with sites({}, {}) as (first, second, _):
        rows(second, "create view rest as select 'own'")
        define(first)
        link(first, second, "--topics", ".*")
        wait_for(lambda: "view/s.top" in str(second.values("__ottla_services")), "the link to store the views", TIMEOUT, 0.3)
        said = compare(first, second, 1).stdout
        check("view/public.rest" in said and "view/s." not in said, said)

        said = command(second, "link", "reverse", "dr", "--yes").stderr
        check("'view/public.rest' is left out" in said, said)
        equal(rows(second, "select * from s.top, rest"), ["2.5,own"], "the views after the reversal")

        rows(second, "drop view s.half cascade")
        rows(second, "create view s.half as select n / 2 + 10 as n from orders; alter table orders alter n type int")
        said = command(first, "link", "reverse", "dr", "--yes").stderr
        equal(rows(first, "table s.half"), ["12"], "the view after the fail-back")
        check("'view/s.top' stays" in said and "s.half" not in said, said)


@case(needs=(), seconds=300)
def a_failover_brings_them():
    with sites({}, {}) as (first, second, _):
        define(first)
        link(first, second, "--topics", ".*")
        comes_to_have(second, "orders", '{"n": 5}')
        names = "table/orders", "view/s.half", "view/s.top"
        wait_for(lambda: all(name in str(second.values("__ottla_services")) for name in names), "the link to store them", TIMEOUT, 0.3)

        first.stop()
        command(second, "link", "failover", "dr", "--yes")
        equal(rows(second, "table s.top"), ["2.5"], "a view of a declared column")


@case(needs=(), seconds=300)
def no_grant_on_the_catalog_is_needed_until_it_exists():
    def back_up():
        return as_user(source, "alice", "backup", "create", "--to", case_folder(), "--topics", "orders").stderr

    others = "connect_configs", "connect_offsets", "connect_status", "queries", "alerts", "services", "backups"
    with secured() as (source, target):
        create(source, "orders", '{"n": 5}')
        grant(source, "alice read,describe-configs topic orders", "alice read,describe-configs topic _schemas", "alice describe group *",
              "alice describe,describe-configs cluster", *(f"alice read,write,create topic __ottla_{name}" for name in others))  # fmt: skip
        said = back_up() + link_as_alice(source, target)
        check("views" not in said and "__ottla_catalog" not in said, said)
        as_user(source, "alice", "cluster", "resume")

        rows(source, "create view v as table orders")
        said = back_up()
        check("ottla acl add alice read topic __ottla_catalog" in said and "connectors" not in said, said)
        as_user(source, "alice", "cluster", "resume")


@case(needs=(), seconds=300)
def a_restore_names_the_grant_for_a_definition():
    def restore(*options):
        return as_user(target, "alice", "backup", "restore", "--from", store, *options).stderr

    store = case_folder()
    with secured() as (source, target):
        define(source)
        command(source, "backup", "create", "--to", store)
        add_user(target, "alice")
        grant(target, "alice all cluster", "alice all topic o*", "alice all group *", "alice read,write,create topic __ottla_catalog")
        said = restore("--topics", "other")
        check("'view/public.rest' is left out" in said and "write topic '__ottla_catalog/*'" in said, said)

        grant(target, "alice write topic __ottla_catalog/*")
        restore("--topics", "orders")
        equal(rows(target, "table s.top"), ["2.5"], "a view with the grant")


if __name__ == "__main__":
    main()
