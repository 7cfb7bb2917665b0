"""The release compiles a few files of its own. They get the hardening of meson.build, which is the only place that lists the flags."""
import json
import os
import shlex

from .tools import fail

BEGINNINGS = ("-fstack-", "-fcf-protection", "-mbranch-protection", "-D_FORTIFY_SOURCE", "-Wformat", "-Werror=format")
LINKER = "-Wl,-z,relro,-z,now,-z,noexecstack"


def flags(build: str) -> list[str]:
    """Those with which the build compiled src/main.c. Fails if the build is not fit for a release."""
    with open(os.path.join(build, "compile_commands.json"), encoding="utf-8") as f:
        words = shlex.split(next(entry["command"] for entry in json.load(f) if entry["file"].endswith("/src/main.c")))

    if "-fstack-protector-strong" not in words or not {"-O1", "-O2", "-O3", "-Os"} & set(words):
        fail(f"{build} is not hardened: that needs an optimized build, such as --buildtype=debugoptimized, and a stack protector")
    return [word for word in words if word.startswith(BEGINNINGS)]
