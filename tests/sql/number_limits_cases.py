"""Numbers that would take too much time or memory are errors, and the next statement works."""

from lib import sql
from lib.case import case, equal, main

TOO_LARGE = [
    "select generate_series(1, 2000000000)",
    "select count(*) from generate_series(1, 4000000000 * 1000)",
    "select count(*) from generate_series(1.0, 1e9)",
    "select gcd(3.0 ^ 40000, 7.0 ^ 22000)",
]


@case(needs=())
def a_calculation_that_is_too_large_is_refused():
    with sql.alone() as service, service.connect() as connection:
        for statement in TOO_LARGE:
            equal(connection.query(statement).state, "54000", statement)
        equal(connection.query("select length(sqrt(9e9998)::text)").rows, [["5000"]], "a long root")


if __name__ == "__main__":
    main()
