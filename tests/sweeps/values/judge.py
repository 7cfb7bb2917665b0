"""What was sent, and whether what has arrived is the same.

A value is None, a bool, a Decimal, a str, a list, a dict, or a Typed. A Typed knows the forms in which a reader may be shown it."""

import base64
import ctypes
import dataclasses
import datetime
import decimal
import json
import math
import re
from decimal import Decimal

SECOND = 10**9  # ns
DAY = 86400 * SECOND
AS_CONVERTER = "the sink writes JSON as JsonConverter does"
EPOCH = datetime.date(1970, 1, 1)
TIME = re.compile(r"(\d{4}-\d\d-\d\d)?[T ]?(?:(\d\d):(\d\d):(\d\d)(?:\.(\d{1,9}))?)?(?:Z|\+00|\+00:00)?")
DURATIONS = (r"P(?P<months>\d+)M(?P<days>\d+)DT(?P<s>[\d.]+)S",
             r"((?P<years>\d+) years? ?)?((?P<months>\d+) mons? ?)?((?P<days>\d+) days? ?)?((?P<h>\d+):(?P<m>\d+):(?P<s>[\d.]+))?")  # fmt: skip


def parse(text):
    """JSON, with all digits of its numbers."""
    return json.loads(text, parse_float=Decimal, parse_int=Decimal, parse_constant=Decimal)


def to_json(value):
    if isinstance(value, dict):
        return "{" + ",".join(f"{to_json(name)}:{to_json(item)}" for name, item in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ",".join(map(to_json, value)) + "]"
    return str(value) if isinstance(value, Decimal) else json.dumps(value, ensure_ascii=False)


def number_in(shown):
    try:
        return Decimal(shown) if isinstance(shown, (str, Decimal)) else None
    except decimal.InvalidOperation:
        return None


class Typed:
    def is_shown_by(self, shown):
        raise NotImplementedError


@dataclasses.dataclass
class Exact(Typed):
    """A number that may be shown as text, because it is too long for the reader's types."""

    number: Decimal

    def is_shown_by(self, shown):
        return number_in(shown) == self.number


@dataclasses.dataclass
class Real(Typed):
    """form: "<f" or "<d"."""

    number: float
    form: str

    def is_shown_by(self, shown):
        found = number_in(shown)
        if found is None or found.is_nan():
            return found is not None and math.isnan(self.number)
        return (ctypes.c_float(found).value if self.form == "<f" else float(found)) == self.number


@dataclasses.dataclass
class Binary(Typed):
    data: bytes

    def is_shown_by(self, shown):
        return shown in (base64.b64encode(self.data).decode(), "\\x" + self.data.hex(), self.data.decode("latin-1"))


@dataclasses.dataclass
class Time(Typed):
    """nanos: since 1970, or since midnight. digits: those of a second that its type has."""

    nanos: int
    digits: int = 0

    def distance(self, shown):
        if isinstance(shown, Decimal) and shown.is_finite() and self.digits == 9:  # a reader without a type for ns may keep their number
            return abs(int(shown) - self.nanos)
        if not shown or not isinstance(shown, str) or not (found := TIME.fullmatch(shown)):
            return math.inf

        days = (datetime.date.fromisoformat(found[1]) - EPOCH).days if found[1] else 0
        hour, minute, second = (int(part or 0) for part in found.group(2, 3, 4))
        return abs(days * DAY + (hour * 3600 + minute * 60 + second) * SECOND + int((found[5] or "").ljust(9, "0")) - self.nanos)

    def is_shown_by(self, shown):
        return self.distance(shown) == 0


@dataclasses.dataclass
class Duration(Typed):
    months: int
    days: int
    seconds: Decimal

    def is_shown_by(self, shown):
        if not isinstance(shown, str):
            return shown == {"months": self.months, "days": self.days, "milliseconds": self.seconds * 1000}

        found = re.fullmatch(DURATIONS[0], shown) or re.fullmatch(DURATIONS[1], shown)
        if not found:
            return False
        years, months, days, h, m, s = (Decimal(found.groupdict().get(name) or 0) for name in ("years", "months", "days", "h", "m", "s"))
        return self == Duration(12 * years + months, days, 3600 * h + 60 * m + s)


class Either:
    """A value that has several right forms."""

    def __init__(self, *forms):
        self.forms = forms

    def __repr__(self):
        return " or ".join(map(repr, self.forms))


@dataclasses.dataclass
class Plain:
    """A logical type as its number or bytes. That is right only where AS_CONVERTER is said, and `warning` too."""

    value: object
    warning: str = ""


def in_milliseconds(time):
    return Plain(Decimal(time.nanos // 10**6), "only milliseconds" if time.nanos % 10**6 else "")


def difference(sent, shown, said="", path=""):
    """Says where they differ, or returns None. A missing field counts as null. said: the warnings."""
    if isinstance(sent, Either):
        found = [difference(form, shown, said, path) for form in sent.forms]
        return found[0] if all(found) else None

    if isinstance(sent, dict) and isinstance(shown, dict):
        parts = [(sent.get(name), shown.get(name), f"{path}.{name}") for name in {**sent, **shown}]
    elif isinstance(sent, list) and isinstance(shown, list) and len(sent) == len(shown):
        parts = [(*pair, f"{path}[]") for pair in zip(sent, shown)]
    else:
        return None if is_same(sent, shown, said) else f"{path}: sent {sent!r:.150}, got {shown!r:.150}"
    return next(filter(None, (difference(ours, theirs, said, place) for ours, theirs, place in parts)), None)


def is_same(sent, shown, said):
    """PostgreSQL's types have no place for a nanosecond or a NUL. Those may change, if a warning says so."""
    if isinstance(sent, Time) and re.search("microseconds|rounded to fit the type time", said):
        return sent.distance(shown) < 1000
    if isinstance(shown, str) and "NUL or invalid characters" in said:
        shown = shown.replace("\ufffd", "\0")
    if isinstance(sent, Plain):
        return AS_CONVERTER in said and sent.warning in said and not difference(sent.value, shown)
    if isinstance(sent, Typed):
        return sent.is_shown_by(shown)
    return type(sent) is type(shown) and sent == shown


@dataclasses.dataclass
class Sent:
    """A record. Its field `id` is its number. is_odd: it differs so much from the others that a reader may refuse it, and say so."""

    number: int
    fields: dict
    data: bytes
    is_odd: bool = False
    place: tuple = None  # its partition and offset


def projected(sent, names):
    return [dataclasses.replace(record, fields={name: record.fields.get(name) for name in names}) for record in sent]


def names_one_of(said, records):
    return any(re.search(rf"\boffset {record.place[1]}\b", said) for record in records)


def judge(records, arrived, said="", refused=()):
    """Yields symptoms with their details. arrived: objects of fields. said: the warnings, which must name an odd record if one is
    missing in whole or in part. refused: the numbers of the records that were reported one by one."""
    by_number = {}
    for fields in arrived:
        by_number.setdefault(number_in(fields.get("id")), []).append(fields)
    for number in by_number.keys() - {None} - {record.number for record in records}:
        yield "a record arrives that was not sent", str(by_number[number])

    is_warned = names_one_of(said, [record for record in records if record.is_odd])
    for record in records:
        copies, where = by_number.get(record.number, []), f"record {record.number} at {record.place}"
        is_excused = record.is_odd and is_warned
        if record.number in refused and not record.is_odd:
            yield "a good record is refused", f"{where}: {refused[record.number]}"
        if not copies and not is_excused and record.number not in refused:
            yield "a record is lost in silence", f"{where}: {record.data!r:.150}"

        for fields in copies:
            wanted = {name: Either(value, None) for name, value in record.fields.items()} if is_excused else record.fields
            if why := difference(wanted, fields, said):
                yield "a value changes in silence", f"{where}: {why}"
