#!/usr/bin/env python3
"""The files of src/services/console/pages/ -> console_files.h: each compressed, with its type and an ETag, as an entry of a table."""

import gzip
import hashlib
import os
import sys

TYPES = {
    ".html": "text/html; charset=utf-8",
    ".css": "text/css; charset=utf-8",
    ".js": "text/javascript; charset=utf-8",
    ".svg": "image/svg+xml",
}


def main(output: str, *sources: str) -> None:
    arrays: list[str] = []
    rows: list[str] = []
    for number, source in enumerate(sources):
        with open(source, "rb") as f:
            text = f.read()
        name = os.path.basename(source)
        packed = gzip.compress(text, 9, mtime=0)
        etag = hashlib.sha256(text).hexdigest()[:16]
        lines = [",".join(str(b) for b in packed[i : i + 32]) for i in range(0, len(packed), 32)]
        arrays.append(f"static const uint8_t file_{number}[] = {{\n" + ",\n".join(lines) + "};\n")
        path = "/" if name == "index.html" else f"/ui/{name}"
        kind = TYPES[os.path.splitext(name)[1]]
        rows.append(f'    {{"{path}", "{kind}", "\\"{etag}\\"", file_{number}, sizeof file_{number}}},\n')
    with open(output, "w", encoding="utf-8") as f:
        f.write("/* From src/services/console/pages/ by gen/console.py. */\n")
        f.writelines(arrays)
        f.write("static const struct file_in_program files[] = {\n")
        f.writelines(rows)
        f.write("};\n")


main(*sys.argv[1:])
