#!/usr/bin/env python3
"""spec/metrics -> metric_list.h: METRIC(id, type, help, name, alias...) for each family, in order."""
import os
import re
import sys

TYPES = {"counter", "gauge", "histogram"}


def name_of(mbean, kind):
    """kafka.server:type=BrokerTopicMetrics,name=BytesInPerSec, counter → kafka_server_brokertopicmetrics_bytesin_total"""
    if ":" not in mbean:
        name = mbean
    else:
        domain, rest = mbean.split(":", 1)
        rest, _, attribute = rest.partition("/")
        properties = dict(p.split("=") for p in rest.split(","))
        last = re.sub("PerSec$", "", properties.get("name", attribute))
        name = re.sub(r"\W", "_", f"{domain}_{properties['type']}_{last}".lower())
    return name + "_total" if kind == "counter" else name


def families(source):
    found, seen = [], set()
    with open(source, encoding="utf-8") as f:
        for number, line in enumerate(f, 1):
            if line.startswith("#") or not line.strip():
                continue
            if line.lstrip().startswith("= "):
                found[-1]["aliases"] += line.split()[1:]
                continue
            if line[0].isspace():
                found[-1]["help"] += (" " if found[-1]["help"] else "") + line.strip()
                continue
            identity, mbean, kind, *labels = line.split()
            if kind not in TYPES or identity in seen:
                sys.exit(f"{source}:{number}: {kind} is no type, or {identity} is there already")
            seen.add(identity)
            name = name_of(mbean, kind)
            found.append({"id": identity, "mbean": mbean, "type": kind, "labels": labels, "help": "", "name": name, "aliases": []})
    missing = [f["id"] for f in found if not f["help"]]
    if missing:
        sys.exit(f"{source}: no help for {', '.join(missing)}")
    return found


def absent(source: str | os.PathLike[str]) -> dict[str, str]:
    """spec/metrics-absent: {MBean or pattern: why}."""
    with open(source, encoding="utf-8") as f:
        return dict(line.rstrip("\n").split(None, 1) for line in f if line.strip() and not line.startswith("#"))


def header(found):
    rows = []
    for f in found:
        texts = ", ".join(f'"{text}"' for text in (f["type"], f["help"], f["name"], *f["aliases"]))
        rows.append(f"METRIC({f['id']}, {texts})")
    return "\n".join(["/* From spec/metrics by gen/metrics.py. */", *rows]) + "\n"


def main(source, target):
    with open(target, "w", encoding="utf-8") as f:
        f.write(header(families(source)))


if __name__ == "__main__":
    main(*sys.argv[1:])
