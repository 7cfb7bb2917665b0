"""Holds what health says against what the clients have experienced. It knows no rule by name, and does no I/O.

A client is well, suffers, or is in the grey zone between the two, where health may say anything. A busy machine moves clients into
that zone, so it cannot fail a case."""

import re
import typing

from sweeps.health.clients import ADDRESS

WELL = 6  # seconds: a client that is never further behind is well
SUFFERING = 20  # and one that is further behind than this suffers
FEW_SLOW_CALLS = 5  # a start or a failover causes so many


class Experience(typing.NamedTuple):
    """Of one client, at one moment. Times are in seconds."""

    name: str
    topic: str
    group: str | None = None
    delay: float = 0  # how far it is behind in its worst partition
    worst_delay: float = 0  # the most since the case began
    idle: float = 0  # since it last got anything done
    slow_calls: int = 0  # that took about a second or more
    has_lost_records: bool = False
    has_failed: bool = False  # since the happening, it has had an error other than a lost connection
    last_error: str = ""

    @property
    def was_always_well(self):
        return self.worst_delay < WELL and self.slow_calls <= FEW_SLOW_CALLS and not self.has_failed and not self.has_lost_records


def problems(findings):
    return [finding for finding in findings if finding["severity"] in ("error", "warning")]


def errors(findings):
    return [finding for finding in findings if finding["severity"] == "error"]


def suffers(client, event):
    return client.delay > SUFFERING or (event.is_loss and client.has_lost_records)


def is_about(finding, client, event):
    """A broker knows only the address of a client that does not get as far as a login."""
    if event.is_outage and finding["severity"] == "error":
        return True
    if finding["labels"].get("node") in map(str, event.nodes):
        return True

    words = {*finding["labels"].values(), *re.findall(r"\w+(?:\.\w+)*", finding["problem"])}
    if ADDRESS in words and not finding["labels"].keys() & {"topic", "group"}:
        return True
    return bool(words & {client.name, client.topic, client.group})


def reports_of(findings, client, event):
    """The findings that report this client's suffering. If the cluster takes nothing from a producer, only an error will do."""
    needs_error = not client.group and client.idle > SUFFERING and not event.is_clients_fault
    return [finding for finding in (errors if needs_error else problems)(findings) if is_about(finding, client, event)]


def false_alarms(findings, clients, event):
    """Errors while all clients are well, and errors about a topic or group whose own clients are."""
    if event.is_damage or event.is_outage:
        return []

    def is_false(finding):
        # A consumer cannot notice a stall that holds up its producer too, so both count.
        topics = {client.topic for client in clients if {client.topic, client.group} & set(finding["labels"].values())}
        return all(client.was_always_well for client in clients if client.topic in topics or not topics)

    return [finding for finding in errors(findings) if is_false(finding)]


def leftovers(findings, reports, looking_back):
    """What must not remain after the undo. reports: ids. looking_back: the rules whose warnings may remain.
    A rule that cannot check finds nothing, which does not show that its finding has ended."""
    warnings = [finding for finding in problems(findings) if finding["id"] in reports and finding["cause"] not in looking_back]
    return errors(findings) or warnings or [finding for finding in findings if finding.get("unknown")]
