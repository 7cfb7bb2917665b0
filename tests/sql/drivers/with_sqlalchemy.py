"""What users of SQLAlchemy and pandas do, over both versions of psycopg."""

import pandas
import sqlalchemy as sa
from sqlalchemy import orm

from shared import ADDRESS, NOON, ROW, equal, fails

TYPES = "BOOLEAN, INTEGER, BIGINT, REAL, DOUBLE PRECISION, TEXT, BYTEA, NUMERIC(9, 2), UUID, DATE, TIME, TIMESTAMP, TIMESTAMP, JSONB"


def inspects(engine):
    inspector = sa.inspect(engine)
    equal({"public", "latest"} - set(inspector.get_schema_names()), set())
    equal(sorted(inspector.get_table_names()), ["Odd-Names", "customers", "events", "orders", "typed"])
    equal((inspector.has_table("orders"), inspector.has_table("nothing"), inspector.has_schema("latest")), (True, False, True))
    equal(", ".join(str(column["type"]) for column in inspector.get_columns("typed")[:-6]), TYPES)
    equal(inspector.get_pk_constraint("orders")["constrained_columns"], [])
    equal(inspector.get_table_comment("orders"), {"text": None})

    for ask in (inspector.get_foreign_keys, inspector.get_indexes, inspector.get_unique_constraints, inspector.get_check_constraints):
        equal(ask("orders"), [])
    for ask in (inspector.get_view_names, inspector.get_materialized_view_names, inspector.get_sequence_names, inspector.get_enums,
                inspector.get_temp_table_names, inspector.get_domains):  # fmt: skip
        equal(ask(), [])
    with fails(sa.exc.NoSuchTableError):
        inspector.get_columns("nothing")


def reflects(engine):
    metadata = sa.MetaData()
    metadata.reflect(engine)
    orders, typed = metadata.tables["orders"], metadata.tables["typed"]
    customers = sa.Table("customers", metadata, schema="latest", autoload_with=engine)

    with engine.connect() as c:
        c.execute(typed.insert(), [ROW, ROW])
        equal([dict(row) for row in c.execute(sa.select(*typed.c[tuple(ROW)])).mappings()], [ROW, ROW])
        c.rollback()

        query = (sa.select(customers.c.name, sa.func.count(), sa.func.sum(orders.c.amount).filter(orders.c.paid))
                 .join_from(orders, customers, orders.c.customer == customers.c.id)
                 .where(orders.c.id.in_([1, 2]), orders.c.address["zip"].as_integer() == 1001, orders.c.tags.contains(["gift"]))
                 .where(orders.c["_timestamp"] > NOON, orders.c.product.icontains("O'C"))
                 .group_by(customers.c.name).limit(5))  # fmt: skip
        equal(c.execute(query).all(), [("customer 7", 1, 4.25)])
        equal([len(part) for part in c.execution_options(yield_per=50).execute(orders.select()).partitions()], [50, 50, 20])


class Base(orm.DeclarativeBase):
    pass


class Event(Base):
    __tablename__ = "events"
    n: orm.Mapped[int] = orm.mapped_column(primary_key=True)
    name: orm.Mapped[str | None]


def maps(engine):
    Base.metadata.create_all(engine)  # it sees that the table exists
    with orm.Session(engine) as session:
        session.add_all([Event(n=-1, name="a"), Event(n=-2)])
        with fails(sa.exc.ProgrammingError), session.begin_nested():
            session.add(Event(n=-3))
            session.flush()
            session.execute(sa.text("select nothing from orders"))
        equal([(e.n, e.name) for e in session.scalars(sa.select(Event).where(Event.n < 0).order_by(Event.n))], [(-2, None), (-1, "a")])


def frames(engine):
    orders = pandas.read_sql("orders", engine)
    equal((orders.shape, orders["_timestamp"].min()), ((120, 16), pandas.Timestamp("2024-03-30 12:00Z")))
    query = sa.text("select country, sum(amount) as total from orders where country < :last group by 1 order by 1")
    equal(pandas.read_sql(query, engine, params={"last": "K"}, index_col="country")["total"].to_dict(),
          orders[orders["country"] < "K"].groupby("country")["amount"].sum().to_dict())  # fmt: skip

    for method in (None, "multi"):
        name = f"{engine.driver} {method}"
        written = pandas.DataFrame({"n": range(300), "name": name})
        written.to_sql("events", engine, if_exists="append", index=False, method=method, chunksize=200)
        read = pandas.read_sql("select n, name from events where name = %s order by n", engine, params=(name,))
        pandas.testing.assert_frame_equal(read, written)


def creates_a_table(engine):
    written = pandas.DataFrame({"n": [1, 2], "share": [0.5, 1.0]})
    written.to_sql("created", engine, index=False)
    pandas.testing.assert_frame_equal(pandas.read_sql("select n, share from created order by n", engine), written)


def main():
    for driver in ("psycopg2", "psycopg"):
        engine = sa.create_engine(ADDRESS.replace(":", f"+{driver}:", 1), pool_pre_ping=True)
        for story in (inspects, reflects, maps, frames):
            story(engine)
    creates_a_table(engine)
    print("done")


main()
