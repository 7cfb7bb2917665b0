"""CREATE CONTINUOUS QUERY warns if the target can keep rows that are out of date, and SUBSCRIBE says what it skips."""

from lib import sql
from lib.case import case, equal, main

WINDOWS = "FROM events, date_trunc('minute', _timestamp) m GROUP BY m"
RECOMPUTES = "WITH (recompute = '1 hour')"
# Options, the query, and some words of its warning.
QUERIES = [
    ("", "SELECT _key, n FROM accounts WHERE n > 0", "keeps the key's earlier row"),
    ("", "SELECT * FROM accounts WHERE n > 0", "keeps the key's earlier row"),
    ("", "SELECT _key, n FROM accounts WHERE n > 0 AND _value IS NOT NULL", "keeps the key's earlier row"),
    ("", "SELECT _key, n FROM accounts", None),
    ("", "SELECT _key, n FROM accounts WHERE _key LIKE 'a%' AND _value IS NOT NULL", None),
    ("", "SELECT n FROM accounts WHERE n > 0", None),
    ("", "SELECT _key, n FROM events WHERE n > 0", None),
    (RECOMPUTES, f"SELECT count(*) AS n {WINDOWS}", "have no _key"),
    (RECOMPUTES, f"SELECT m::text AS _key, count(*) AS n {WINDOWS} HAVING count(*) < 5", "keeps its earlier version"),
    (RECOMPUTES, f"SELECT * FROM (SELECT m::text AS _key, count(*) AS n {WINDOWS}) w WHERE n < 5", "keeps its earlier version"),
    (RECOMPUTES, f"SELECT m::text AS _key, count(*) AS n {WINDOWS}", None),
    ("", f"SELECT count(*) AS n {WINDOWS} HAVING count(*) < 5", None),
]


@case(needs=())
def rows_may_stay_in_the_target():
    with sql.alone() as service, service.connect() as c:
        service.create("accounts", configs=[{"name": "cleanup.policy", "value": "compact"}])
        for topic in ("events", "target"):
            service.create(topic)
        for topic in ("accounts", "events"):
            service.append(topic, 0, [(b"a", b'{"n":1}', ())])

        for options, query, words in QUERIES:
            answer = c.query(f"CREATE CONTINUOUS QUERY q {options} AS INSERT INTO target {query}")
            equal(answer.error, {}, f"the error of {query}")
            said = [notice["M"] for notice in answer.notices if "keeps" in notice["M"] or "_key" in notice["M"]]
            equal([words in text for text in said if words] or said, [True] if words else [], f"the warnings of {query}")
            c.query("DROP CONTINUOUS QUERY q")


@case(needs=())
def a_subscription_says_that_it_skips_records():
    with sql.alone() as service, service.connect() as c:
        def notices(options):
            answer = c.query(f"BEGIN; DECLARE c CURSOR FOR SUBSCRIBE {options} SELECT _value FROM t; ROLLBACK")
            equal(answer.error, {}, f"the error with {options!r}")
            return [notice["M"] for notice in answer.notices]

        service.create("t")
        equal(notices(""), [], "the notices for an empty topic")
        service.append("t", 0, [(b"a", b'{"n":1}', ())])
        equal(['skips the earlier records of topic "t"' in text for text in notices("")], [True], "the notices without a start")
        for start in ("latest", "earliest", "0 seconds ago"):
            equal(notices(f"WITH (start = '{start}')"), [], f"the notices with the start {start}")


if __name__ == "__main__":
    main()
