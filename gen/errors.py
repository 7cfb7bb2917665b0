#!/usr/bin/env python3
"""spec/errors -> two headers with a line for each error code, in the order of the codes.

kerr_list.h has X(name, code, retriable, message), and kerr_classes.h has the error's enum error_class."""
import sys


def main(source, *targets):
    rows, classes = [], []
    with open(source, encoding="utf-8") as f:
        for number, line in enumerate(f, 1):
            if line.startswith("#") or not line.strip():
                continue
            code, name, retriable, error_class, *message = line.rstrip("\n").split(" ", 4)
            if int(code) != len(rows) - 1:
                sys.exit(f"{source}:{number}: code {code} is out of order: {len(rows) - 1} comes here")
            rows.append(f'X({name}, {code}, {retriable}, "{message[0] if message else ""}")')
            classes.append(f"ERROR_{error_class.upper()}, /* {name} */")

    for target, lines in zip(targets, (rows, classes)):
        with open(target, "w", encoding="utf-8") as f:
            f.write("/* From spec/errors by gen/errors.py. */\n" + "\n".join(lines) + "\n")


main(*sys.argv[1:])
