"""What the three formats share: random scalars, and the shape of a topic's history."""

import dataclasses
import math
import struct

from sweeps.values.judge import DAY, SECOND, Real, Time, projected

VERSIONS, RECORDS_OF_A_VERSION = 3, 12
DEPTH = 3  # levels beneath a column
TEXTS = ["", "tea", "007", "1.10", "true", "null", "NULL", "o'clock", 'a"b\\c', "two\nlines\t", " é😀 ", "{a,b}", '{"a": 1}', "\\x41", "2026-01-01"]
KEYS = ["a", "b", "B c", "é"]


@dataclasses.dataclass
class History:
    """versions: the records of each, as judge.Sent. columns: the fields that the last version has. schemas: as the registry takes them.
    With schemas, a record's data lacks the schema's id until it is sent."""

    format: str
    versions: list
    columns: list
    schemas: list = ()

    @property
    def records(self):
        return [record for version in self.versions for record in version]

    @property
    def rows(self):
        """The records, without the fields that the last version has dropped."""
        return projected(self.records, self.columns)


def numbers_of(version):
    return range(version * RECORDS_OF_A_VERSION, (version + 1) * RECORDS_OF_A_VERSION)


def integer(rng, least, most):
    return rng.choice([least, most, 0, min(rng.randrange(100), most), rng.randint(least, most)])


def signed(rng, bits):
    return integer(rng, -(1 << bits - 1), (1 << bits - 1) - 1)


def real(rng, form):
    """The value and its bytes."""
    data = struct.pack(form, rng.choice([0.0, 0.1, 19.99, 1e-30, -3e38, math.nan, math.inf, -math.inf, rng.random(), rng.uniform(-1e9, 1e9)]))
    return Real(struct.unpack(form, data)[0], form), data


def twos_complement(number, size=None):
    return number.to_bytes(size or number.bit_length() // 8 + 1, "big", signed=True)


def day(rng):
    """Since 1970, in the years 1 to 9999."""
    return rng.choice([integer(rng, -719162, 2932896), -1, 20454 + rng.randrange(365)])


def time_on(rng, days, digits):
    unit = SECOND // 10**digits
    return Time(days * DAY + integer(rng, 0, DAY // unit - 2000) * unit, digits)
