"""Random tables, and the statements with which an application changes their rows."""

import dataclasses

from sweeps.postgres.values import COMMON

NOT_FINITE = ("NaN", "Infinity")  # their fields are null, so in a required column they need another schema

# Each type of key, with its value for the number {n}.
KEYS = {"int": "{n}", "bigint": "{n} * 10000000000", "text": "'Key ' || {n}", "uuid": "md5({n}::text)::uuid",
        "date": "date '2026-01-01' + {n}", "numeric(10,2)": "{n} / 4.0"}  # fmt: skip
PLAIN_NAMES = ["item", "order", "user", "Mixed", "op", "after", "x" * 55]
ODD_NAMES = ["two words", "größe", 'say "hi"', "a.b", "1st", "it's", "%s$1"]


def quote(name):
    return '"' + name.replace('"', '""') + '"'


def literal(text):
    return "'" + text.replace("'", "''") + "'"


@dataclasses.dataclass
class Column:
    name: str
    kind: str
    is_required: bool = False
    default: str = ""  # as SQL

    def definition(self):
        return f"{quote(self.name)} {self.kind}{' not null' * self.is_required}{self.default and ' default ' + self.default}"

    def random_value(self, chance):
        if not self.is_required and chance.random() < 0.2:
            return "null"
        return literal(chance.choice([text for text in COMMON[self.kind] if not (self.is_required and text in NOT_FINITE)]))


class Table:
    """Its rows have numbers, from which their keys follow. new_name() gives a name that nothing else has."""

    def __init__(self, chance, new_name):
        self.chance, self.name = chance, new_name()
        self.key = [Column(new_name(), chance.choice(list(KEYS)), True) for _ in range(chance.choice([1, 1, 2]))]
        self.identity = chance.choice(["primary key", "primary key", "full", "index"])
        self.columns = [Column(new_name(), kind, chance.random() < 0.3) for kind in chance.sample(list(COMMON), chance.randint(3, 10))]
        for column in self.columns:
            if chance.random() < 0.3:
                column.default = literal(COMMON[column.kind][0])
        self.rows, self.next_row = [], 1

    def create(self):
        name, index, key = quote(self.name), quote(f"{self.name}_k"), ", ".join(quote(column.name) for column in self.key)
        columns = ", ".join(column.definition() for column in self.key + self.columns)
        constraint = "unique" if self.identity == "index" else "primary key"
        identity = {"primary key": "default", "full": "full", "index": f"using index {index}"}[self.identity]
        return f"create table {name} ({columns}, constraint {index} {constraint} ({key})); alter table {name} replica identity {identity}"

    def alter(self, action):
        return f"alter table {quote(self.name)} {action}"

    def key_is(self, row, separator=" and "):
        return separator.join(f"{quote(column.name)} = {KEYS[column.kind].format(n=row)}" for column in self.key)

    def new_row(self):
        self.rows.append(self.next_row)
        self.next_row += 1
        return self.rows[-1]

    def assign(self, columns):
        return ", ".join(f"{quote(column.name)} = {column.random_value(self.chance)}" for column in columns)

    def insert(self):
        row = self.new_row()
        values = [KEYS[column.kind].format(n=row) for column in self.key] + [column.random_value(self.chance) for column in self.columns]
        return f"insert into {quote(self.name)} ({', '.join(quote(column.name) for column in self.key + self.columns)}) values ({', '.join(values)})"

    def random_change(self):
        """The first rows are never touched, so that only a migration can change them."""
        action = self.chance.choice(["insert", "update", "update", "delete", "new key"])
        if action == "insert" or len(self.rows) < 4:
            return self.insert()

        row = self.chance.choice(self.rows[3:])
        if action == "update":
            return f"update {quote(self.name)} set {self.assign(self.chance.sample(self.columns, 2))} where {self.key_is(row)}"
        self.rows.remove(row)
        if action == "delete":
            return f"delete from {quote(self.name)} where {self.key_is(row)}"

        # Only with the identity FULL does PostgreSQL send a large value that has not changed.
        rest = "" if self.identity == "full" else f", {self.assign(self.columns)}"
        return f"update {quote(self.name)} set {self.key_is(self.new_row(), ', ')}{rest} where {self.key_is(row)}"
