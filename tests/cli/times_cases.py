"""Times and durations mean the same wherever they are typed. times_slow_cases.py tries the whole table."""
from lib.case import case, check, equal, main
from typed_times import LIMIT_SECONDS, TABLE, bench, try_commands, try_routes

@case(seconds=LIMIT_SECONDS, needs=())
def commands_and_routes_agree():
    with bench([row for row in TABLE if row.is_quick]) as on:
        try_commands(on)
        try_routes(on)

        on.must("cluster", "health", "--wait", "1m", "--timeout-ms", "0.5 min")
        on.must("server", "--test", "--override", "ottla.scrub.interval.ms=2w", is_client=False)
        for number, warns in (("1769860800", True), ("20260131", True), ("1769860800000000", True), ("1769860800000", False), ("0", False)):
            got = on.run("backup", "prune", "backup", "--dry-run", "--older-than", number, is_client=False)
            status = 2 if len(number) > 13 else 0  # as milliseconds, that is in the future, and would prune every point
            equal((got.returncode, "counts milliseconds" in got.stderr), (status, warns), f"status and warning for {number}")
        check("occurs twice" in on.run("audit", "--since", "2024-10-27 02:30").stderr, "no warning of a repeated time")
        check("before 1970" in on.run("backup", "restore", "backup", "--until", "1926-01-31").stderr, "a restore to before 1970")

main()
