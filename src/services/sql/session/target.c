#include "services/sql/session/target.h"

#include "services/sql/session/select.h"
#include "services/sql/session/tree.h"

static int add_named_column(struct sql_target *target, const struct jvalue *node, struct sql_error *error) {
    const struct sql_relation *relation = target->relation;
    const struct jvalue *members = jvalue_get(node, "ResTarget");
    const char *name = members ? tree_text(members, "name") : sql_tree_string(node);
    int32_t location = members ? tree_location(members) : -1;

    int index = 0;
    while (index < relation->columns_n && strcmp(relation->columns[index].name, name)) index++;
    if (index == relation->columns_n) {
        sql_fail_at(error, location, "42703", "column \"%s\" of relation \"%s\" does not exist", name,
                    relation->name);
        return sql_add_hint(error, "A record with new fields is inserted as a whole, as JSON in _value.");
    }
    if (jvalue_get(members, "indirection"))
        return sql_fail_at(error, location, "0A000", "inserting into a part of a column is not supported");

    for (int i = 0; i < target->n; i++)
        if (target->indexes[i] == index)
            return sql_fail_at(error, location, "42701", "column \"%s\" specified more than once", name);
    target->indexes[target->n++] = index;
    return 0;
}

int sql_target_find(struct sql_portal *portal, const struct jvalue *names, struct sql_target *target,
                    struct sql_error *error) {
    const struct jvalue *table = jvalue_get(portal->statement.node, "relation");
    *target = (struct sql_target){0};
    if (sql_select_open(portal, error) ||
        sql_select_find_relation(portal->select, table, &target->relation, error))
        return OE_INVALID;

    const struct sql_relation *relation = target->relation;
    target->indexes = arena_calloc(&portal->arena, (size_t)relation->columns_n, sizeof *target->indexes);
    target->columns = arena_calloc(&portal->arena, (size_t)relation->columns_n, sizeof *target->columns);
    if (!target->indexes || !target->columns) return sql_fail_memory(error);

    for (uint32_t i = 0; i < jvalue_count(names); i++)
        if (add_named_column(target, jvalue_item(names, i), error)) return OE_INVALID;
    for (; !names && target->n < relation->columns_n; target->n++) target->indexes[target->n] = target->n;

    for (int i = 0; i < target->n; i++) target->columns[i] = relation->columns[target->indexes[i]];
    return 0;
}

int sql_target_begin_writing(struct sql_portal *portal, const struct sql_target *target, const char *command,
                             struct sql_error *error) {
    const struct sql_relation *relation = target->relation;
    if (sql_transaction_note_write(portal->session, command, error)) return OE_INVALID;
    if (!strcmp(relation->schema, "public")) return 0;

    if (strcmp(relation->schema, "latest"))
        return sql_fail(error, "42501", "permission denied for table %s", relation->name);
    sql_fail(error, "0A000", "cannot insert into \"latest.%s\"", relation->name);
    return sql_add_hint(error, "Insert into \"%s\" in the schema public.", relation->name);
}
