"""Random tables, and the statements with which an application changes their rows."""

import dataclasses

TYPES = "create type mood as enum ('sad', 'ok', 'very, happy'); create domain price as numeric(7, 3); create type pair as (a int, b text)"
LARGE = "".join(f"{n * 2654435761 % 2**32:08x}" for n in range(500))  # too large and too random to stay within its row

# Each type with texts of its values. The first is an ordinary one.
VALUES = {
    "smallint": ["7", "-32768"], "int": ["1", "0", "2147483647"], "bigint": ["5", "-9223372036854775808", "9007199254740993"],
    "boolean": ["t", "f"], "real": ["0.1", "-3.4e38", "1.2345678"], "float8": ["0.30000000000000004", "1e-300", "0.5"],
    "numeric(10,2)": ["19.99", "-0.01", "0", "NaN"], "numeric(12,4)": ["1.2345", "-0.0001"], "price": ["1.5", "-9999.999"],
    "numeric": ["1.234567", "-12345678901234567890123456789.123456789", "0", "Infinity", "NaN"], "money": ["12.34", "-0.05"],
    "date": ["2026-02-28", "0044-03-15 BC", "infinity"], "time": ["13:14:15.123456", "24:00"], "time(0)": ["13:14:15", "00:00"],
    "timetz": ["13:14:15.5+02", "00:00+00"], "timestamp": ["2026-02-28 13:14:15.123456", "1969-12-31 23:59:59.999999", "-infinity"],
    "timestamp(3)": ["2026-02-28 13:14:15.123", "1900-01-01"], "timestamptz": ["2026-02-28 13:14:15.000001+02", "infinity"],
    "interval": ["00:00:01.5", "1 year 2 months 3 days", "-1 month +00:00:01"],
    "text": ["plain words", "", "it's \"so\" \\ {a,b}\t\n é 😀", "NULL", LARGE], "varchar(5)": ["abc", "007"], "char(4)": ["ab", "abcd"],
    "uuid": ["a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"], "mood": ["ok", "very, happy"], "pair": ['(1,"a b")', "(,)"],
    "json": ['{"b": 1,  "a": [true]}', "null"], "jsonb": ["{}", '"a"', "[1.10, 1e30]"], "inet": ["10.0.0.1/8", "::1"],
    "int4range": ["[1,5)", "empty"], "point": ["(1.5,-2)"], "bytea": ["\\x00ff", "\\x"], "bit(12)": ["000000000101"], "varbit": ["101", "0010", ""],
    "int[]": ["{1,2}", "{}", "[0:1]={5,6}"], "text[]": ["{}", '{"a b","NULL",""}', '[2:2]={"q\\"\\\\"}'], "numeric(10,2)[]": ["{1.50,-2}"],
    "timestamp[]": ['{"2026-02-28 13:14:15.5"}'], "interval[]": ['{"1 month",00:00:01}'],
}  # fmt: skip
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
        return literal(chance.choice([text for text in VALUES[self.kind] if not (self.is_required and text in NOT_FINITE)]))


class Table:
    """Its rows have numbers, from which their keys follow. new_name() gives a name that nothing else has."""

    def __init__(self, chance, new_name):
        self.chance, self.name = chance, new_name()
        self.key = [Column(new_name(), chance.choice(list(KEYS)), True) for _ in range(chance.choice([1, 1, 2]))]
        self.identity = chance.choice(["primary key", "primary key", "full", "index"])
        self.columns = [Column(new_name(), kind, chance.random() < 0.3) for kind in chance.sample(list(VALUES), chance.randint(3, 10))]
        for column in self.columns:
            if chance.random() < 0.3:
                column.default = literal(VALUES[column.kind][0])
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
