"""Tells when a release contains libraries for which the distribution has newer versions. They are linked statically, so the users'
own updates do not reach them. This reads apt's lists as they are: a build neither needs a network nor changes the system."""
import os
import re
import subprocess


def newest(packages: list[str]) -> dict[str, str]:
    """The versions that apt would install, of those packages that a distribution's list has. One call asks for all, because apt may
    need a second to read its lists."""
    try:
        policies = subprocess.run(["apt-cache", "policy", *packages], capture_output=True, text=True, check=False,
                                  env={**os.environ, "LC_ALL": "C"}).stdout  # fmt: skip
    except FileNotFoundError:
        return {}

    found = {}
    for package, policy in re.findall(r"^(\S+):\n((?: .*\n)*)", policies, re.M):
        candidate = re.search(r"^ *Candidate: (\d\S*)", policy, re.M)
        if candidate and re.search(r" Packages$", policy, re.M):
            found[package] = candidate[1]
    return found


def is_older(version: str, other: str) -> bool:
    """A rebuild (+b1) has the same source, and each architecture has its own."""
    sources = [re.sub(r"\+b\d+$", "", v) for v in (version, other)]
    return subprocess.run(["dpkg", "--compare-versions", sources[0], "lt", sources[1]], check=False).returncode == 0


def warnings(linked: dict[str, str], root: str) -> list[str]:
    """Lines for the person who makes the release. linked: versions by package. root: where those of another architecture are unpacked."""
    available = newest(sorted(linked))
    old = {package: new for package, new in available.items() if is_older(linked[package], new)}
    unknown = sorted(linked.keys() - available.keys())

    lines = [f"warning: the release contains {package} {linked[package]}, but the distribution has {new}" for package, new in old.items()]
    if old:
        remedy = f"rm -r {root}" if root else f"apt-get install --only-upgrade {' '.join(old)}"
        lines.append(f"warning: these may lack security fixes; run `{remedy}`, and make the release again")
    if unknown:
        lines.append(f"warning: apt's lists do not say whether {', '.join(unknown)} are up to date; run `apt-get update`")
    return lines
