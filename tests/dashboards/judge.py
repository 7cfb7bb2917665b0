"""The file `questions`, and whether two answers to a question are alike."""

import dataclasses
import pathlib
import re

TOPICS = 'topic!="",topic!~"__.*"'


@dataclasses.dataclass(frozen=True)
class Question:
    title: str
    naming: str
    kind: str
    query: str
    excuse: str  # why the answers differ; empty: they must not

    def for_side(self, side, window_ms):
        """The query, with each metric limited to the job of Kafka or of ottla."""
        query = self.query.replace("$topics", TOPICS).replace("$w", f"{window_ms}ms")
        return re.sub(r"(kafka_\w+)(?:\{(.*?)\})?", rf'\1{{job="{side}-{self.naming}",\2}}', query)

    def is_alike(self, kafka, ottla):
        """Labels that only ottla has do not count, unless they split one of Kafka's series into several."""
        names = {name for labels in kafka for name, _ in labels}
        if self.kind == "some":
            return not kafka or any(names <= dict(labels).keys() for labels in ottla)

        rows = len(ottla)
        if kafka:
            ottla = {tuple(pair for pair in labels if pair[0] in names): value for labels, value in ottla.items()}
        if len(ottla) < rows:
            return False
        if self.kind == "positive":
            return above_zero(kafka) == above_zero(ottla) and bool(ottla or not kafka)
        return kafka == ottla if self.kind == "equal" else kafka.keys() == ottla.keys()


def above_zero(answer):
    return {labels: value for labels, value in answer.items() if value > 0}


def questions():
    for line in pathlib.Path(__file__).with_name("questions").read_text("utf-8").splitlines():
        if line.startswith("["):
            title, naming = line[1:].split("] ")
        elif line and not line.startswith("#"):
            asked, _, excuse = line.partition("  # ")
            kind, query = asked.removeprefix("differs ").split(" ", 1)
            assert kind in ("fires", "equal", "positive", "labels", "some") and bool(excuse) == asked.startswith("differs "), line
            yield Question(title, naming, kind, query, excuse)


def difference(kafka, ottla):
    """A few of the series that differ, as text."""
    differing = [labels for labels in sorted({*kafka, *ottla}) if kafka.get(labels) != ottla.get(labels)]
    differing.sort(key=lambda labels: labels in kafka and labels in ottla)
    shown = [f"{dict(labels)}: Kafka {kafka.get(labels)}, ottla {ottla.get(labels)}" for labels in differing[:3]]
    return "; ".join(shown)
