"""Prints the rows of Parquet files as lines of JSON. It runs in a Python that has Apache Arrow."""

import base64
import json
import sys

from pyarrow.parquet import ParquetFile


def as_text(value):
    return base64.b64encode(value).decode() if isinstance(value, bytes) else str(value)


for path in sys.argv[1:]:
    for row in ParquetFile(path).read().to_pylist(maps_as_pydicts="strict"):
        print(json.dumps(row, default=as_text))
