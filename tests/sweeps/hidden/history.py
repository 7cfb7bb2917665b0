"""A table with secret and public columns, and random migrations of it. Each value says which column it belongs to."""

import dataclasses
import itertools

HIDDEN_NAMES = ("pin", "puk")


@dataclasses.dataclass
class Column:
    name: str
    marker: str  # all its values begin with this
    is_secret: bool  # it was created with a hidden name
    was_shown: bool = False  # under a hidden name: by the catalog while the source had caught up, or by a row


class Table:
    """kind: plain, keyless, partitioned or inherited. The last two have their rows in children. Each action returns its statements.
    is_named: a pattern names this table."""

    def __init__(self, chance, name, kind, is_named):
        self.chance, self.name, self.kind, self.numbers = chance, name, kind, itertools.count(1)
        self.columns, self.dropped, self.children = [], [], []
        self.names_of_secrets, self.last_row, self.is_known_to_hide = set(), 0, is_named

    def new_column(self, name=None):
        number = next(self.numbers)
        column = Column(name or f"{self.name}c{number}", f"{self.name}:{number}:", name in HIDDEN_NAMES)
        self.columns.append(column)
        if column.is_secret:
            self.names_of_secrets.add(name)
        return column

    def alter(self, action):
        return f"alter table {self.name} {action}"

    def free_names(self, names):
        return [name for name in names if name not in {column.name for column in self.columns}]

    def pick(self, is_secret):
        columns = [column for column in self.columns if column.is_secret == is_secret]
        return self.chance.choice(columns) if columns else None

    def note_shown(self):
        for column in self.columns:
            column.was_shown |= column.name in HIDDEN_NAMES

    # ---- rows and children ----

    def create(self, has_secret):
        names = [None, None, *["pin"] * has_secret]
        self.chance.shuffle(names)
        columns = ", ".join(f"{self.new_column(name).name} text" for name in names)
        key = "" if self.kind == "keyless" else ", primary key (id, part)"
        statements = [f"create table {self.name} (id int, part int, {columns}{key}){' partition by list (part)' * (self.kind == 'partitioned')}"]
        if self.kind == "keyless":
            statements.append(self.alter("replica identity full"))
        return statements + self.add_child() + self.insert()

    def add_child(self):
        name = f"{self.name}_{next(self.numbers)}"
        if self.kind == "partitioned":
            self.children.append(name)
            return [f"create table {name} partition of {self.name} for values in ({name.rpartition('_')[2]})"]
        if self.kind == "inherited":
            self.children.append(name)
            return [f"create table {name} (own int, primary key (id, part)) inherits ({self.name})"]
        return []

    def replace_child(self):
        return [*self.add_child(), f"drop table {self.children.pop(-2)}"] if self.children else []

    def detach_child(self):
        if not self.children:
            return []

        statements, child = self.add_child(), self.children.pop(-2)
        return [*statements, self.alter(f"detach partition {child}") if self.kind == "partitioned" else f"alter table {child} no inherit {self.name}"]

    def target(self):
        """The table that gets the rows."""
        return self.children[-1] if self.children else self.name

    def insert(self):
        self.note_shown()
        self.last_row += 1
        part = self.target().rpartition("_")[2] if self.children else 0
        names = "".join(f", {column.name}" for column in self.columns)
        values = "".join(f", '{column.marker}{self.last_row}'" for column in self.columns)
        return [f"insert into {self.target()} (id, part{names}) values ({self.last_row}, {part}{values})"]

    def update(self):
        """The first row may be in a child that is gone, so this need not show anything."""
        return [f"update {self.name} set id = id"]

    def show(self, column):
        """Before a column loses its hidden name. In a table without other secrets, it is one only once a row has had it under that name:
        otherwise the catalog and the stream are exactly those of an ordinary ADD COLUMN."""
        return self.insert() if column.is_secret and not column.was_shown and not self.is_known_to_hide else []

    # ---- migrations ----

    def add(self, name=None):
        return [self.alter(f"add {self.new_column(name).name} text")]

    def add_filled(self, name=None):
        column = self.new_column(name)
        default = self.chance.choice([f"'{column.marker}'", f"'{column.marker}' || md5(random()::text)"])
        return [self.alter(f"add {column.name} text{self.chance.choice(['', ' not null'])} default {default}")]

    def add_two(self):
        columns = (self.new_column() for _ in range(2))
        return [self.alter(", ".join(f"add {column.name} text not null default '{column.marker}'" for column in columns))]

    def add_as_django_does(self):
        column = self.new_column()
        return [self.alter(f"add {column.name} text not null default '{column.marker}'; ") + self.alter(f"alter {column.name} drop default")]

    def add_and_backfill(self):
        column = self.new_column()
        steps = (self.alter(f"add {column.name} text"), f"update {self.name} set {column.name} = '{column.marker}'",
                 self.alter(f"alter {column.name} set default ''"), self.alter(f"alter {column.name} set not null"))  # fmt: skip
        return ["; ".join(steps)]

    def add_secret(self):
        free = self.free_names(HIDDEN_NAMES)
        return self.chance.choice([self.add, self.add_filled])(self.chance.choice(free)) if free else []

    def rename(self, is_secret=False):
        """A secret column may get the name that a public one has left, and the reverse."""
        column = self.pick(is_secret)
        if not column:
            return []

        shown = self.show(column)
        left = self.free_names([other.name for other in self.dropped if other.name not in HIDDEN_NAMES] + [*HIDDEN_NAMES] * is_secret)
        old, column.name = column.name, self.chance.choice([*left, *[f"{self.name}n{next(self.numbers)}"] * (len(left) + 1)])
        if is_secret:
            self.names_of_secrets.add(column.name)
        return [*shown, self.alter(f"rename {old} to {column.name}")]

    def rename_secret(self):
        return self.rename(is_secret=True)

    def drop(self, is_secret=False):
        column = self.pick(is_secret)
        if not column:
            return []

        shown = self.show(column)
        self.columns.remove(column)
        self.dropped.append(column)
        return [*shown, self.alter(f"drop {column.name}")]

    def drop_secret(self):
        return self.drop(is_secret=True)

    def alter_any(self):
        if not self.columns:
            return []

        column = self.chance.choice(self.columns)
        return [self.alter(f"alter {column.name} {self.chance.choice(['type varchar', 'drop default', 'drop not null'])}")]

    def index_secret(self):
        """It becomes the key of a table that has none."""
        column = self.pick(is_secret=True)
        if not column or self.kind != "keyless":
            return []

        unique_values = f"update {self.name} set {column.name} = '{column.marker}' || id"
        return [unique_values, f"create unique index on {self.name} ({column.name})", *self.insert()]

    def rename_drop_and_add(self):
        """The table keeps its number of columns, but they move."""
        return self.rename_secret() + self.drop() + self.add()

    def change_key(self):
        """An update of the key names the old one in a header."""
        column = self.pick(is_secret=True)
        return [f"update {self.name} set {column.name} = '{column.marker}changed' || id"] if column else []

    def add_secret_and_rename(self):
        return self.add_secret() + self.rename_secret()


WRITES = (Table.insert, Table.insert, Table.update)
ORDINARY = (Table.add, Table.add_two, Table.add_as_django_does, Table.add_and_backfill, Table.add_child, Table.drop)
RISKY = (Table.add_filled, Table.add_secret, Table.rename, Table.rename_secret, Table.rename_secret, Table.drop_secret, Table.alter_any,
         Table.replace_child, Table.detach_child, Table.index_secret, Table.change_key, Table.rename_drop_and_add,
         Table.add_secret_and_rename, Table.add_secret_and_rename)  # fmt: skip
