"""`ottla web --read-only` changes nothing, by any route or statement."""

import re

from lib import sql
from lib.broker import free_port, ottla_binary
from lib.case import case, check, equal, main, run
from lib.web import Web

# The routes besides GET that a read-only server answers. Add one only if it changes nothing, or asks web_may_change before it does.
READS = {
    "web_log_in", "web_log_out", "web_begin_oidc", "web_finish_oidc", "catalog_issue_token",
    "api_plan_moves", "api_preview_configs", "api_reset_group", "api_sql", "api_cancel_sql", "api_copy_messages", "api_replay_messages",
    "sr_look_up", "sr_check", "sr_check_all", "sr_get_associations",
}  # fmt: skip
CONSUMES = {"v2_records"}  # a GET that moves a group's offsets
SCHEMA = {"schema": '"string"'}
JSON = {"Content-Type": "application/json"}


def is_refused(web: Web, path: str, method: str, body: object = None) -> bool:
    status, answer = web.ask(path, method, body, JSON)
    return status == 403 and answer["error_code"] == 40399


@case(seconds=120, needs=())
def every_route_is_closed_unless_it_only_reads() -> None:
    with sql.alone("--read-only") as web, Web(web.bootstrap) as admin:
        admin.create("orders")
        admin.v3("topics/orders/records", "POST", {"value": {"type": "STRING", "data": "x"}})
        equal(admin.ask("/subjects/s/versions", "POST", SCHEMA, JSON)[0], 200, "a registration")
        run([ottla_binary(), "consume", "orders", "-g", "readers", "--from", "start", "-e", "-b", web.bootstrap])
        equal([server.ask("/api/session")[1]["read_only"] for server in (web, admin)], [True, False], "what the pages are told")

        wrong, names = [], set()
        for route, methods in web.ask("/openapi.json")[1]["paths"].items():
            path = re.sub(r"\{\w+\}", "7", route.replace("{cluster}", admin.id))
            for method, about in methods.items():
                name = about["operationId"]
                names.add(name)
                changes = name in CONSUMES or (method != "get" and name not in READS)
                if is_refused(web, path, method.upper(), None if method == "get" else {}) != changes:
                    wrong.append(f"{method} {route}")
        equal((wrong, (READS | CONSUMES) - names), ([], set()), "routes that are wrongly open or closed, and names without a route")
        check(is_refused(web, "/contexts/.c/subjects/s/versions", "POST", SCHEMA), "a registration in a context")
        check("7" not in admin.ask("/topics")[1], "looking at a topic has created it")

        equal(web.ask("/subjects/s", "POST", SCHEMA, JSON)[1]["version"], 1, "the schema that is looked up")
        check(is_refused(web, "/api/groups/readers/reset", "POST", {"to": "start", "execute": True}), "a reset")
        check(is_refused(web, "/api/topics/orders/copy", "POST", {"to": "orders", "execute": True}), "a copy")
        check(is_refused(web, "/api/topics/orders/replay", "POST", {"execute": True}), "a replay")
        (preview,) = web.ask("/api/groups/readers/reset", "POST", {"to": "start"})[1]["partitions"]
        equal((preview["now"], preview["new"]), ("1", "0"), "its preview")


@case(needs=())
def sql_writes_nothing() -> None:
    insert = "insert into t (n) values (2)"
    changes = [insert, f"set default_transaction_read_only = off; commit; {insert}", f"begin read write; {insert}",
               f"prepare p as {insert}; execute p", f"explain analyze {insert}", "copy t (n) from stdin",
               "create continuous query q as insert into u (n) select n from t", "alter continuous query q pause",
               "drop continuous query q"]  # fmt: skip

    with sql.alone("-X", "ottla.rest.read.only=TRUE") as web, web.connect() as connection:
        for topic in ("t", "u"):
            run([ottla_binary(), "topic", "create", topic, "-b", web.bootstrap])
            web.append(topic, 0, [b'{"n":1}'])

        for statement in changes:
            check("read-only server" in sql.fails(connection, statement, "25006")["M"], statement)
            connection.query("rollback")
        check("read-only server" in str(web.ask("/api/sql", "POST", {"sql": insert})), "the console's INSERT")
        check('["1"]' in web.ask("/api/sql", "POST", {"sql": "select count(*) from t"})[1], "the topic has changed")


@case(needs=())
def a_mistyped_setting_starts_no_writable_server() -> None:
    for setting in ("ottla.rest.read.only=yes", "ottla.rest.readonly=true"):
        run([ottla_binary(), "web", "-b", f"127.0.0.1:{free_port()}", "--listen", "HTTP://127.0.0.1:0", "-X", setting], status=1)


if __name__ == "__main__":
    main()
