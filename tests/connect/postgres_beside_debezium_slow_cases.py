"""Debezium's connector, in Kafka Connect, runs beside ours on the databases of the PostgreSQL sweep. The manual lists each difference."""

import collections

from lib.case import case, check, equal, main
from lib.connect import ConnectNode
from postgres_source import beside, comparison, differences
from postgres_source.tools import debezium

DATABASES = [(15, beside.all_types), (18, beside.all_tables), (15, beside.random_tables), (18, beside.random_tables)]


@case(needs=())
def the_manual_has_the_list():
    equal([function.__name__ for function, _ in comparison.DIFFERENCES if function.__name__ not in differences.RECORDED], [], "without a row")

    rows, known = differences.rows_of_manual(), {*differences.RULES, *differences.RECORDED.values(), *differences.NOT_ABOUT_RECORDS}
    equal([words for words in known if not any(words in row for row in rows)], [], "differences that the manual lacks")
    equal([row for row in rows if not any(words in row for words in known)], [], "rows that no test knows")


@case(seconds=3000, needs=())
def each_difference_is_listed():
    explained, unknown, fields = collections.Counter(), [], 0
    with ConnectNode({"message.max.bytes": beside.LARGEST}) as node, debezium(node.bootstrap, "original") as worker:
        for version, generator in DATABASES:
            count, found = beside.compare(*beside.play(node, worker, version, generator))
            check(count > 1000, f"only {count} fields of {generator.__name__} were compared")
            fields += count
            explained.update(map(differences.explain, found))
            unknown += [difference for difference in found if not differences.explain(difference)]

    print(f"{fields} fields were compared: {dict(explained)}")
    check(not unknown, lambda: "\n".join([f"{len(unknown)} differences are not listed:", *(str(one)[:900] for one in unknown[:20])]))
    equal([words for words in differences.RULES if not explained[words]], [], "differences that are none")


if __name__ == "__main__":
    main()
