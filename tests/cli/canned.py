"""A fake broker with prepared responses, for tools whose requests a real test broker refuses (ACLs without an authorizer, tokens
without SASL). answers: name of an API to a function of the request (a dict) that gives the response."""
import socketserver
import struct
import threading

from lib import wire

NODE = 1


class Canned(socketserver.ThreadingTCPServer):
    allow_reuse_address = daemon_threads = True

    def __init__(self, topics=(), **answers):
        super().__init__(("127.0.0.1", 0), Session)
        self.topics = list(topics)
        known = {"FindCoordinator": self.coordinator, "DescribeTopicPartitions": self.partitions} if self.topics else {}
        self.answers = {"ApiVersions": self.versions, "Metadata": self.metadata, **known, **answers}
        self.lock = threading.Lock()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    @property
    def bootstrap(self):
        return f"127.0.0.1:{self.server_address[1]}"

    def versions(self, _):
        known = {wire.ALL[name].key: wire.versions(name) for name in self.answers}
        return {"apiKeys": [{"apiKey": key, "minVersion": v.start, "maxVersion": v.stop - 1} for key, v in known.items()]}

    def metadata(self, _):
        host, port = self.server_address
        return {"brokers": [{"nodeId": NODE, "host": host, "port": port}], "controllerId": NODE, "clusterId": "canned", "topics": self.topics}

    def partitions(self, _):
        more = {"eligibleLeaderReplicas": [], "lastKnownElr": []}
        return {"topics": [{**t, "partitions": [{**p, **more} for p in t["partitions"]]} for t in self.topics]}

    def coordinator(self, request):
        host, port = self.server_address
        return {"coordinators": [{"key": key, "nodeId": NODE, "host": host, "port": port} for key in request["coordinatorKeys"]]}

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


class Session(socketserver.StreamRequestHandler):
    def handle(self):
        while size := self.rfile.read(4):
            data = self.rfile.read(struct.unpack(">i", size)[0])
            key, version, number = struct.unpack(">hhi", data[:8])
            api = wire.KEYS[key]
            flexible = wire.schema.within(api.request.flexible, version)
            _, at = wire.decode(wire.HEADERS["RequestHeader"], 2 if flexible else 1, data, whole=False)
            with self.server.lock:
                answer = self.server.answers[api.name](wire.decode(api.request, version, data[at:])[0])
            tags = b"\0" if flexible and api.name != "ApiVersions" else b""
            self.wfile.write(wire.frame(struct.pack(">i", number) + tags + wire.encode(api.response, version, answer)))
