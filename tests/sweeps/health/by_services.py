"""Something gets in the way of a connector, a job queue, a continuous query, a link or the uploads to tiered storage (services.py)."""

import contextlib
import threading
import time

from lib import s3
from lib.family import children, frozen_family
from lib.http_mock import Last, response
from sweeps.health.happening import Event, happening
from sweeps.health.services import DeadLetters, Link, Query, Scheduler, Sink, Source, Table, Uploads

BROKEN = Event(is_damage=True)  # health may know that before the service has fallen behind


def play_one(world, *troubles):
    by_name = {trouble.__name__.replace("_", "-"): trouble for trouble in (*troubles, nothing_to_do)}
    yield from by_name[world.dice.pick("trouble", sorted(by_name))](world, world.service)


def nothing_to_do(_, service):
    service.is_fed = False
    yield Event(seconds=60)
    service.is_fed = True


def web_process_hangs(world, _):
    with contextlib.ExitStack() as frozen:
        for process in children(world.victim.process.pid):
            frozen.enter_context(frozen_family(process))
        yield Event(nodes=(world.victim.id,), is_damage=True)


def own_process_hangs(world, _):
    with contextlib.ExitStack() as frozen:
        for web in children(world.victim.process.pid):
            for process in children(web):
                frozen.enter_context(frozen_family(process))
        yield BROKEN


@contextlib.contextmanager
def silence():
    """Gives a mock's answer, which hangs until the block ends and then closes the connection."""
    ended = threading.Event()
    try:
        yield lambda _: ended.wait() and Last(b"")
    finally:
        ended.set()


def refuse_writes(world, topic):
    world.ottla("config", "set", "topic", topic, "max.message.bytes=1", "--force")
    yield BROKEN
    world.ottla("config", "unset", "topic", topic, "max.message.bytes")


def restart_until_it_advances(world, service, restart):
    """A restart may come before the leader knows of the undo, and fail again."""
    arrived = service.arrived

    def advances():
        restart()
        return any(time.sleep(1) or service.arrived > arrived for _ in range(30))

    world.wait_for(advances, f"{service.name} to advance")


# ---- connectors ----


def restart_connector(world, service):
    restart_until_it_advances(world, service, lambda: world.run("connector", "restart", service.name))


def target_refuses(world, service):
    status = world.dice.pick("status", [400, 401, 404, 429, 503])
    service.target.answer = lambda _: response(status)
    yield BROKEN
    service.target.answer = service.accept
    restart_connector(world, service)


def target_hangs(_, service):
    with silence() as service.target.answer:
        yield BROKEN
        service.target.answer = service.accept


def topic_refuses(world, service):
    yield from refuse_writes(world, service.topic)
    restart_connector(world, service)


@happening(weight=2, service=Sink)
def sink(world):
    yield from play_one(world, target_refuses, target_hangs, own_process_hangs, web_process_hangs)


@happening(service=Source)
def source(world):
    yield from play_one(world, topic_refuses, own_process_hangs, web_process_hangs)


# ---- continuous queries ----


def results_refused(world, service):
    yield from refuse_writes(world, "labels")
    restart_until_it_advances(world, service, service.define)


@happening(weight=2, service=Query)
def query(world):
    yield from play_one(world, results_refused, own_process_hangs, web_process_hangs)


# ---- links ----


def line_silent(_, service):
    service.line.cut()
    yield BROKEN
    service.line.heal()


def paused(world, service):
    world.ottla("link", "pause", service.name)
    yield Event()
    world.ottla("link", "resume", service.name)


def throttled(world, service):
    world.ottla("link", "alter", service.name, "--throttle", 1)
    yield Event()
    world.ottla("link", "alter", service.name, "--throttle", 0)


@happening(weight=2, service=Link)
def link(world):
    yield from play_one(world, line_silent, paused, throttled)


# ---- job queues ----


def letters_refused(world, _):
    obstacles = {"errors.deadletterqueue.group.enable": ("topic", "dlq.jobs", "false", "true"),
                 "errors.deadletterqueue.topic.name.prefix": ("broker", "default", "failed.", "dlq."),
                 "errors.deadletterqueue.topic.name": ("group", "workers", "dlq.typo", "dlq.jobs"),
                 "max.message.bytes": ("topic", "dlq.jobs", 100, 1 << 20),
                 "cleanup.policy": ("topic", "dlq.jobs", "compact", "delete")}  # fmt: skip
    key = world.dice.pick("key", sorted(obstacles))
    kind, name, wrong, right = obstacles[key]

    world.ottla("config", "set", kind, name, f"{key}={wrong}", "--force")
    yield BROKEN
    world.ottla("config", "set", kind, name, f"{key}={right}", "--force")


@happening(service=DeadLetters)
def dead_letters(world):
    yield from play_one(world, letters_refused)


@happening(service=Scheduler)
def scheduler(world):
    yield from play_one(world, web_process_hangs, own_process_hangs)


# ---- tiered storage ----


def store_refuses(world, service):
    errors = {"AccessDenied": 403, "NoSuchBucket": 404, "SlowDown": 503}
    code = world.dice.pick("error", sorted(errors))
    service.store.outage = lambda _: s3.error(errors[code], code)
    yield BROKEN
    service.store.outage = None


def store_hangs(_, service):
    with silence() as service.store.outage:
        yield BROKEN
        service.store.outage = None


def copy_quota(world, _):
    key = "remote.log.manager.copy.max.bytes.per.second"
    world.ottla("config", "set", "broker", "default", f"{key}=1", "--force")
    yield Event()
    world.ottla("config", "unset", "broker", "default", key)


@happening(weight=2, service=Uploads)
def uploads(world):
    yield from play_one(world, store_refuses, store_hangs, copy_quota)


# ---- Iceberg tables ----


def bucket_refuses(world, service):
    yield from store_refuses(world, service)
    restart_connector(world, service)


@happening(service=Table)
def table(world):
    yield from play_one(world, bucket_refuses, store_hangs, own_process_hangs, web_process_hangs)
