"""The RPM packages: installed, used, changed, upgraded and removed in a small root, whose distribution is not theirs."""
import glob
import os
import re
import sys
import tempfile

from deb_cases import CONFIG, DATA, debian, why_not
from lib.case import case, check, equal, main, run
from shared import PACKAGING, check_licences, job, own_network, release, sql_job, why_no_network


def build(folder: str, number: int) -> list[str]:
    return run([os.path.join(PACKAGING, "rpm", "build"), release(), folder], env={"RELEASE": str(number)}).split()


@case(seconds=400, needs=())
def life() -> None:
    with tempfile.TemporaryDirectory() as folder, debian() as machine:
        one, again, two = build(f"{folder}/1", 1), build(f"{folder}/again", 1), build(f"{folder}/2", 2)
        for first, second in zip(one, again, strict=True):
            run(["cmp", first, second])
        requires = run(["rpm", "-qp", "--requires", *one])
        check("libstdc++.so.6" in requires and "tzdata" in requires, f"what SQL needs is not required: {requires}")
        check(max(int(minor) for minor in re.findall(r"GLIBC_2\.(\d+)", requires)) <= 28, f"it needs a newer glibc than 2.28: {requires}")
        rpm = ["rpm", "--root", machine.root, "--dbpath", "/var/lib/rpm", "--nodeps"]
        run([*rpm, "-i", *one])
        check("libpq.so.5" in run([*rpm[:-1], "-q", "--requires", "ottla"]), "it does not require libpq")
        check("libsystemd.so.0" in run([*rpm[:-1], "-q", "--recommends", "ottla"]), "it does not recommend libsystemd")
        check_licences(machine.path("/usr/lib/ottla"))
        machine.switch_sql_on()
        with machine.node():
            job(9092)
            sql_job(5432)
        with open(machine.path(CONFIG), "a", encoding="utf-8") as f:
            f.write("num.partitions=7\n")
        run([*rpm, "-U", *two])
        equal(run([*rpm[:-1], "-q", "--qf", "%{RELEASE}", "ottla"]), "2", "release")
        with open(machine.path(CONFIG), encoding="utf-8") as f:
            check("num.partitions=7" in f.read(), "the upgrade has lost what the administrator changed")
        with machine.node():
            equal(run([os.environ["OTTLA"], "topic", "list", "-b", "127.0.0.1:9092"]).split(), ["orders"], "topics after the upgrade")
        said = run([*rpm, "-e", "ottla", "ottla-kafka-names"])
        check(f"rm -rf {DATA}" in said, f"a removal does not say how to delete the data: {said}")
        check(not glob.glob(machine.path("/usr/bin/*kafka*")) and not os.path.exists(machine.path("/usr/bin/ottla")), "programs stay")
        check(os.path.exists(machine.path(CONFIG) + ".rpmsave") and os.listdir(machine.path(DATA)), "settings and data are gone")


if __name__ == "__main__":
    if sys.argv[1:] != ["--list"]:
        own_network(lambda: why_not() or why_no_network(["rpmbuild", "--version"]))
    main()
