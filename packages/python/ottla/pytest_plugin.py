"""Fixtures for pytest. When a test fails, its report has what each server has logged meanwhile."""

from __future__ import annotations

from collections.abc import Generator, Iterator

import pytest

from . import _server
from ._server import Cluster, Server

LINES = 100  # of a log in a report

seen = pytest.StashKey[dict[int, int]]()  # the size of each log when the test began, by the server's id()


@pytest.fixture(scope="session")
def kafka_server() -> Iterator[Server]:
    """The server of `kafka`, for fixtures that live longer than a test. With pytest-xdist each worker has its own."""
    with Server() as server:
        yield server


@pytest.fixture
def kafka(kafka_server: Server) -> Iterator[Server]:  # pylint: disable=redefined-outer-name
    """A Kafka without topics or groups, one server for the whole session. It is cleared after the test."""
    yield kafka_server
    kafka_server.clear()


@pytest.fixture(scope="session")
def kafka_cluster_server() -> Iterator[Cluster]:
    """The cluster of `kafka_cluster`, for fixtures that live longer than a test."""
    with Cluster(3) as cluster:
        yield cluster


@pytest.fixture
def kafka_cluster(kafka_cluster_server: Cluster) -> Iterator[Cluster]:  # pylint: disable=redefined-outer-name
    """Three nodes without topics. Those that the test has stopped or killed are started again after it."""
    yield kafka_cluster_server
    kafka_cluster_server.start_all()
    kafka_cluster_server.clear()


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    item.stash[seen] = {id(server): len(server.log()) for server in _server.live}


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, None]:
    outcome = yield
    report = outcome.get_result()
    if not report.failed:
        return
    for server in list(_server.live):
        lines = server.log(item.stash.get(seen, {}).get(id(server), 0)).splitlines()
        if lines:
            report.sections.append((f"log of ottla at {server.bootstrap}", "\n".join(lines[-LINES:])))
