"""Versions of a record of kinds.py. Changes are tried at random, and the registry says which of them are compatible.

They are those that the formats' rules speak of: "Schema Resolution" in Avro's specification, "Updating A Message Type" in Protobuf's
guide, and a wider or narrower set of values in JSON Schema. Each pair of types is a candidate."""

from sweeps.values import kinds
from sweeps.values.kinds import Field

WIDTH, TRIES_OF_TYPES = 14, 30


class Changes:
    """Each change takes the fields and one of them, and returns new fields. None: it does not apply."""

    def __init__(self, form, rng):
        self.form, self.rng, self.numbers, self.version = form, rng, 0, 0
        self.kinds = [kind for kind in form.kinds() if kind.name != "null"]

    def new_field(self, **parts):
        self.numbers += 1
        return Field(self.numbers, f"f{self.numbers}", self.rng.choice(self.kinds))._replace(**parts)

    def first_version(self):
        fields = [self.new_field(kind=kind) for kind in self.rng.sample(self.kinds, WIDTH)]
        if self.form is kinds.Protobuf:
            fields[-3:] = [field._replace(oneof="choice") if field.kind.name != "map" else field for field in fields[-3:]]
        return fields

    @staticmethod
    def replace(fields, old, **parts):
        return [field._replace(**parts) if field is old else field for field in fields]

    # ---- all formats ----

    def retype(self, fields, field):
        return self.replace(fields, field, kind=self.rng.choice(self.kinds))

    def reshape(self, fields, field):
        return self.replace(fields, field, shape=self.rng.choice(["", *self.form.SHAPES]))

    def add(self, fields, _):
        return [self.new_field(shape=self.rng.choice(["", *self.form.SHAPES])), *fields]

    def drop(self, fields, field):
        return [other for other in fields if other is not field]

    def reorder(self, fields, _):
        return self.rng.sample(fields, len(fields))

    # ---- Avro and Protobuf ----

    def rename(self, fields, field):
        if self.form in (kinds.Avro, kinds.Protobuf) and not field.name.endswith(f"_{self.version}"):
            return self.replace(fields, field, name=f"f{field.number}_{self.version}", aliases=(field.name,))
        return None

    def forget_alias(self, fields, field):
        return self.replace(fields, field, aliases=()) if field.aliases and not field.name.endswith(f"_{self.version}") else None

    # ---- Protobuf ----

    def swap_names(self, fields, field):
        other = self.rng.choice(fields)
        names = {field.number: other.name, other.number: field.name}
        return [one._replace(name=names.get(one.number, one.name)) for one in fields] if self.form is kinds.Protobuf else None

    def pass_name_on(self, fields, field):
        renamed = self.form is kinds.Protobuf and self.rename(fields, field)
        return renamed and [self.new_field(name=field.name), *renamed]

    def change_oneof(self, fields, field):
        oneof = self.rng.choice(["", "choice", f"choice{field.number}"])
        return self.replace(fields, field, oneof=oneof) if self.form is kinds.Protobuf else None

    def add_oneof(self, fields, _):
        return [self.new_field(oneof=f"added{self.numbers}"), *fields] if self.form is kinds.Protobuf else None

    def rename_oneof(self, fields, field):
        return field.oneof and [one._replace(oneof=f"{one.oneof}x") if one.oneof == field.oneof else one for one in fields]

    ALL = [retype, reshape, add, drop, reorder, rename, forget_alias, swap_names, pass_name_on, change_oneof, add_oneof, rename_oneof]

    def next_version(self, fields, version, is_compatible, step):
        """Makes each kind of change at most once, but tries many pairs of types."""
        self.version = version
        for change in self.rng.sample(self.ALL, len(self.ALL)) + [Changes.retype] * 3:
            for _ in range(TRIES_OF_TYPES if change is Changes.retype else 2):
                field = self.rng.choice(fields)
                changed = change(self, fields, field)
                if changed and changed != fields and is_compatible(changed):
                    step(f"{change.__name__} {field.name}: {[describe(one) for one in changed if one not in fields]}")
                    fields = changed
                    break
        return fields


def describe(field):
    return " ".join(filter(None, [field.oneof, field.shape, field.kind.name, field.name, f"= {field.number}"]))
