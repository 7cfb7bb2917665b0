"""A Kafka that belongs to a test: `with ottla.Server() as kafka: ... kafka.bootstrap`. For pytest there are the fixtures `kafka` and
`kafka_cluster`. The manual is docs/guides/develop/testing.md."""

from ._server import Cluster, Node, Server, ServerError, program

__all__ = ["Cluster", "Node", "Server", "ServerError", "program"]
