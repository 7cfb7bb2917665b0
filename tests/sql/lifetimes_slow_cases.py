"""A session that outlives many topics."""

import json

from lib import sql
from lib.case import case, check, equal, main
from lib.family import memory

from front import backend_of

WIDE = json.dumps({f"a_field_with_a_long_name_{n}": n for n in range(1000)}).encode()


@case(seconds=600, needs=())
def a_session_forgets_deleted_topics() -> None:
    with sql.alone() as service, service.connect() as connection:

        def use_topics(numbers: range) -> int:
            """Returns the memory of the session's process."""
            for n in numbers:
                service.create(f"t{n}")
                service.append(f"t{n}", 0, [WIDE])
                equal(connection.rows(f"select a_field_with_a_long_name_7 from t{n}"), [["7"]], "the field")
                equal(service.v3(f"topics/t{n}", "DELETE")[0], 204, "the deletion")
            return memory(backend_of(connection))

        before = use_topics(range(140))
        grown = use_topics(range(140, 500)) - before
        check(grown < 10 << 20, f"the process has grown by {grown} bytes")


if __name__ == "__main__":
    main()
