"""/api/backups, and its page (browser/backups.js)."""

import base64
import json
import tempfile
import time

from lib.broker import Broker, ottla_binary
from lib.case import case, equal, main, run, wait_for
from lib.messages import write
from lib.sasl import Guarded
from lib.web import AUTHORIZER, SCRAM, Web, allow

HOSTILE = '<img src=x onerror="document.title=1">'


def back_up(broker, folder):
    return json.loads(run([ottla_binary(), "backup", "create", "--to", f"{folder}/nightly", "--json", "-b", broker.bootstrap]))


@case(seconds=300, needs=("browser",))
def the_page():
    with Broker("ottla") as broker, Web(broker.start().bootstrap) as web, tempfile.TemporaryDirectory() as folder:
        def make_two():
            back_up(broker, folder)
            old = {"time_ms": int(time.time() - 48 * 3600) * 1000}
            write(web, "__ottla_backups", [(f"s3://it's/{HOSTILE}".encode(), json.dumps(old).encode(), ())])

        web.create("orders")
        web.browse("backups", "backups", back_up=make_two)


@case(seconds=120, needs=())
def only_with_read_on_the_notes():
    with Guarded(**AUTHORIZER).start() as broker, Web(broker.bootstrap) as admin, Web(broker.guarded, *SCRAM) as web:
        admin.create("orders")
        with tempfile.TemporaryDirectory() as folder:
            created = back_up(broker, folder)

        web.login = "Basic " + base64.b64encode(b"bob:b").decode()
        admin.v3("acls", "POST", allow("User:bob", "READ", "*"))
        wait_for(lambda: web.ask("/api/topics/orders/partitions")[0] == 200, "the wildcard")
        equal(web.ask("/api/backups")[0], 403, "with a wildcard")

        admin.v3("acls", "POST", allow("User:bob", "READ", "__ottla_backups"))
        wait_for(lambda: web.ask("/api/backups")[0] == 200, "the right")
        equal([backup["time_ms"] for backup in web.ask("/api/backups")[1]], [created["time_ms"]], "the backups")


main()
