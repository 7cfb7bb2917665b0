"""IcebergSink in outside catalogs that behave as Lakekeeper, Nessie, Glue and S3 Tables are documented to. None of those runs here: the
catalog is pyiceberg's, with their rules added."""

import json
import pathlib
import shutil

from lib import lake
from lib.case import case, check, equal, main, wait_for
from lib.connect import TIMEOUT, ConnectNode
from lib.lake_tables import Topic
from lib.rest_catalog import CatalogMock

LOOPBACK_LISTED = {"ottla.connect.allowed.hosts": "127.0.0.1"}


def stop(node):
    node.stop("lake")
    wait_for(lambda: node.status("lake")["connector"]["state"] == "STOPPED", "the sink to stop", TIMEOUT)


def path_of(url):
    return pathlib.Path(url.removeprefix("file://"))


@case(seconds=300, needs=())
def a_dropped_tables_location_is_not_used_again():
    def drop():
        stop(node)
        location = catalog.load("t").location()
        catalog.sql.drop_table(("kafka", "t"))
        return location

    with ConnectNode(LOOPBACK_LISTED) as node, CatalogMock(node.path("catalog")) as catalog:
        topic = Topic(node.bootstrap)
        topic.write("abc")
        node.create("lake", lake.sink(node, "t", catalog.settings))
        catalog.wait_rows(node, "t", 3)

        purged = drop()
        node.resume("lake")
        catalog.wait_rows(node, "t", 3)
        shutil.rmtree(path_of(purged))
        topic.check_rows(lake.rows(catalog.load("t")))

        catalog.reserved = [drop()]
        node.resume("lake")
        topic.check_rows(catalog.wait_rows(node, "t", 3))

        drop()
        catalog.reserved = [f"file://{node.path('lake')}", "default"]
        node.resume("lake")
        node.wait_trace("lake", "the location is taken")
        catalog.reserved.pop()
        topic.check_rows(catalog.wait_rows(node, "t", 3))
        check(node.path("catalog") in catalog.load("t").location(), "the catalog has not chosen the location")


if __name__ == "__main__":
    main()
