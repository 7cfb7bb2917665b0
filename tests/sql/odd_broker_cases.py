"""Answers that a broker gives only by ill luck, or only if it is Apache Kafka. A relay makes them of ordinary ones."""

import contextlib
import socketserver
import struct
import threading

from lib import sql, wire
from lib.broker import NO_RETENTION, Broker
from lib.case import case, check, equal, main

from topics import expect, stored, write

TOPIC_AUTHORIZATION_FAILED, REQUEST_TIMED_OUT, EARLIEST_LOCAL = 29, 7, -4


class Forwarder(socketserver.BaseRequestHandler):
    def handle(self):
        with contextlib.suppress(wire.Closed, OSError), wire.Connection(self.server.broker) as broker, self.request.makefile("rb") as client:
            while size := client.read(4):
                request = client.read(struct.unpack(">i", size)[0])
                broker.send_raw(wire.frame(request))
                self.request.sendall(wire.frame(self.changed(request, broker.receive_raw())))

    def changed(self, request, response):
        key, version = struct.unpack(">hh", request[:4])
        api = wire.KEYS[key]
        if api.name not in self.server.changes:
            return response

        flexible = wire.schema.within(api.request.flexible, version)
        _, at = wire.decode(wire.HEADERS["RequestHeader"], 2 if flexible else 1, request, whole=False)
        head = 5 if flexible and api.name != "ApiVersions" else 4
        answer = wire.decode(api.response, version, response[head:])[0]
        self.server.changes[api.name](wire.decode(api.request, version, request[at:])[0], answer)
        return response[:head] + wire.encode(api.response, version, answer)


def hide_own_requests(_, answer):
    answer["apiKeys"] = [offered for offered in answer["apiKeys"] if not wire.KEYS[offered["apiKey"]].own]


@contextlib.contextmanager
def relayed():
    """The service, and a dict from the name of a request to a function that gets it and changes its answer."""
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Forwarder) as relay:
        address = f"127.0.0.1:{relay.server_address[1]}"
        with Broker("ottla", extra={**NO_RETENTION, "advertised.listeners": f"PLAINTEXT://{address}"}) as broker:
            relay.daemon_threads, relay.broker, relay.changes = True, broker.bootstrap, {"ApiVersions": hide_own_requests}
            threading.Thread(target=relay.serve_forever, args=(0.05,), daemon=True).start()
            try:
                broker.start()
                with sql.Sql(address) as service:
                    yield service, relay.changes
            finally:
                relay.shutdown()


@case(needs=())
def a_fetch_without_records():
    with relayed() as (service, changes), service.connect() as c:
        service.create("t")
        write(service, "t", [{"n": 1}] * 10)
        expect(c, "select count(*) from t", "10")

        def keep_on_disk_from(offset):
            def change(request, answer):
                if request["topics"][0]["partitions"][0]["timestamp"] == EARLIEST_LOCAL:
                    answer["topics"][0]["partitions"][0]["offset"] = offset

            changes["ListOffsets"] = change

        def drop_records(_, answer):
            answer["responses"][0]["partitions"][0]["records"] = b""

        # Remote storage is too slow for a fetch that does not wait.
        keep_on_disk_from(10)
        changes["Fetch"] = lambda request, answer: request["maxWaitMs"] or drop_records(request, answer)
        expect(c, "select count(*) from t", "10")

        # From the broker's own disk, it means that compaction has taken the records.
        keep_on_disk_from(0)
        changes["Fetch"] = drop_records
        expect(c, "select count(*) from t", "0")


@case(needs=())
def a_batch_in_doubt():
    with relayed() as (service, changes), service.connect() as c:
        service.create("t")
        write(service, "t", [{"n": 0}])

        def answer_with(*codes):
            left = list(codes)
            changes["Produce"] = lambda _, answer: answer["responses"][0]["partitionResponses"][0].update(errorCode=left.pop(0))

        answer_with(REQUEST_TIMED_OUT, TOPIC_AUTHORIZATION_FAILED)
        check("permission denied" in sql.fails(c, "insert into t (n) values (1)", "08007")["D"], "the detail has the last error")
        equal(len(stored(service.bootstrap, "t")), 2, "the number of records")

        answer_with(TOPIC_AUTHORIZATION_FAILED)
        sql.fails(c, "insert into t (n) values (2)", "42501")


if __name__ == "__main__":
    main()
