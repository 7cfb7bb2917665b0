"""Published dashboards and alerting rules get the same answers from ottla as from Apache Kafka. README.md says how."""

import collections
import fnmatch
import os
import re
import sys
import time
import urllib.request

import judge
import original
import story
from lib.broker import free_port
from lib.case import ROOT, case, check, main
from lib.nodes import Nodes
from prometheus import Prometheus

sys.path.insert(0, os.path.join(ROOT, "gen"))
import metrics  # noqa: E402  pylint: disable=wrong-import-position

TIMEOUT = float(os.environ.get("TIMEOUT", 60))  # seconds for ottla's answers to settle after a step

# Labels of Kafka's that ottla's series lack, with the reason.
MISSING_LABELS = {
    "networkProcessor": "connections move between the network loops",
    "version": "requests_total would no longer match the other families of requests",
    "logDirectory": "the cleaner counts for all directories together",
}


def ottla_nodes():
    ports = [free_port() for _ in story.ROLES]
    return Nodes(*story.ROLES, **story.SETTINGS, ottla_http_listeners=tuple(f"HTTP://127.0.0.1:{port}" for port in ports)), ports


def compare_step(prometheus, running, asked, began):
    """Asks until the answers are alike, or the time is over. Returns {question: difference}, and the alerts that fire on Kafka."""
    deadline, differences, firing = time.monotonic() + TIMEOUT, dict.fromkeys(asked), set()
    while True:
        now = prometheus.await_scrapes(running)
        for question in list(differences):
            kafka, ottla = (prometheus.ask(question.for_side(side, int((now - began) * 1000)), now) for side in ("kafka", "ottla"))
            if kafka:
                firing.add(question)
            differences[question] = judge.difference(kafka, ottla)
            if question.is_alike(kafka, ottla):
                del differences[question]
        if all(question.excuse for question in differences) or time.monotonic() > deadline:
            return differences, firing


def compare(kafka_pages):
    questions = list(judge.questions())
    differing, answered = collections.defaultdict(dict), set()
    cluster, ports = ottla_nodes()
    with cluster as nodes, Prometheus(ports) as prometheus:
        played, began = story.Story(nodes), 0
        for step in story.STEPS:
            getattr(played, step)()
            prometheus.kafka.pages = kafka_pages[step]
            running = {str(node.id) for node in nodes.all if node.alive()}
            differences, firing = compare_step(prometheus, running, [q for q in questions if began or "$w" not in q.query], began)
            answered |= firing
            for question, text in differences.items():
                differing[question][step] = text

            began = time.time()  # the next window begins with a scrape of this step's state
            prometheus.await_scrapes(running)

    for what, these in (("rules", [q for q in questions if q.kind == "fires"]), ("panels", [q for q in questions if q.kind != "fires"])):
        alike = [q for q in these if q not in differing]
        print(f"{what}: {len(alike)} of {len(these)} alike in all {len(story.STEPS)} steps; Kafka has answered {len(answered & set(these))}")

    faults = [f"{q.title}: {q.query}\n    in {', '.join(at)}: {next(iter(at.values()))}" for q, at in differing.items() if not q.excuse]
    faults += [f"{q.title}: {q.query}\n    does not differ" for q in questions if q.excuse and q not in differing]
    faults += [f"{q.title}: {q.query}\n    Kafka never answers" for q in questions if q.kind != "fires" and q not in answered]
    check(not faults, "\n".join(faults))


@case(needs=(), seconds=1800)
def answers():
    if os.environ.get("RECORD"):
        original.record(original.play())
    compare(original.recorded())


def labels_by_name(pages):
    found = collections.defaultdict(set)
    for page in pages:
        for name, labels in re.findall(r"^(kafka_\w+)(?:\{(.*)\})? ", page, re.M):
            found[name] |= set(re.findall(r'(\w+)="', labels))
    return found


def has_reason(name, absent):
    """Compares letters and digits only, because each naming has other underscores and endings."""
    for mbean in absent:
        pattern = re.sub(r"type=|name=|PerSec|[^\w*]|_", "", mbean).lower()
        if fnmatch.fnmatchcase(name.replace("_", ""), pattern + "*"):
            return True
    return False


@case(needs=())
def names():
    """Every name that Kafka has under Strimzi's rules is served with its labels, or has a reason in spec/metrics-absent."""
    kafka = labels_by_name(original.recorded()["hanging_transaction"]["strimzi"].values())
    cluster, ports = ottla_nodes()
    with cluster as nodes:
        played = story.Story(nodes)
        for step in story.STEPS[: story.STEPS.index("hanging_transaction") + 1]:
            getattr(played, step)()
        urls = [f"http://127.0.0.1:{port}/metrics?quantiles=true" for port in ports]
        ottla = labels_by_name(urllib.request.urlopen(url, timeout=story.SECONDS).read().decode() for url in urls)

    print(f"{len(kafka.keys() & ottla.keys())} of {len(kafka)} names")
    absent = metrics.absent(os.path.join(ROOT, "spec", "metrics-absent"))
    faults = [f"{name} is neither served nor in spec/metrics-absent" for name in kafka if name not in ottla and not has_reason(name, absent)]
    for name in kafka.keys() & ottla.keys():
        faults += [f"{name} lacks the label {label}" for label in kafka[name] - ottla[name] - MISSING_LABELS.keys()]
    check(not faults, "\n".join(sorted(faults)))


if __name__ == "__main__":
    main()
