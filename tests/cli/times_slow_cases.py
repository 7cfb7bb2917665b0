"""The whole table of typed_times.py."""
from lib.case import case, main
from typed_times import LIMIT_SECONDS, TABLE, bench, try_commands, try_routes, try_settings

@case(seconds=LIMIT_SECONDS, needs=())
def every_command_reads_the_whole_table():
    with bench(TABLE) as on:
        try_commands(on)

@case(seconds=LIMIT_SECONDS, needs=())
def every_route_and_setting_reads_the_whole_table():
    with bench(TABLE) as on:
        try_routes(on)
        try_settings(on)

main()
