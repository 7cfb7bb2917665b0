#include "services/sql/session/target.h"

#include "services/sql/session/select.h"
#include "services/sql/session/tree.h"
#include "services/sql/tables/guesses.h"
#include "services/sql/tables/tables.h"

enum { NAMES_MAX = 1600 }; /* the columns of a table in PostgreSQL */

static bool is_topic(const struct sql_relation *relation) { return !strcmp(relation->schema, "public"); }

/* *new_index: the one that the next new field gets; NULL: there may be none. */
static int add_named_column(struct sql_target *target, const struct jvalue *node, int *new_index,
                            struct sql_error *error) {
    const struct sql_relation *relation = target->relation;
    const struct jvalue *members = jvalue_get(node, "ResTarget");
    const char *name = members ? node_text(members, "name") : sql_tree_string(node);
    int32_t location = members ? tree_location(members) : -1;

    int index = 0;
    while (index < relation->columns_n && strcmp(relation->columns[index].name, name)) index++;
    bool is_new = index == relation->columns_n;
    if (is_new && !new_index) {
        sql_fail_at(error, location, "42703", "column \"%s\" of relation \"%s\" does not exist", name,
                    relation->name);
        if (members)
            sql_add_hint(
                error,
                "In a topic without a schema, a record with new fields is inserted as JSON in _value.");
        return OE_INVALID;
    }
    if (jvalue_get(members, "indirection"))
        return sql_fail_at(error, location, "0A000", "inserting into a part of a column is not supported");
    for (int i = 0; i < target->n; i++)
        if (!strcmp(target->columns[i].name, name))
            return sql_fail_at(error, location, "42701", "column \"%s\" specified more than once", name);

    target->columns[target->n] =
        is_new ? (struct sql_column){name, sql_type_of(SQL_TEXT), .is_guessed = true, .is_untyped = true}
               : relation->columns[index];
    target->indexes[target->n++] = is_new ? (*new_index)++ : index;
    return 0;
}

int sql_target_find(struct sql_portal *portal, const struct jvalue *names, bool is_written,
                    struct sql_target *target, struct sql_error *error) {
    const struct jvalue *table = jvalue_get(portal->statement.node, "relation");
    *target = (struct sql_target){0};
    if (jvalue_count(names) > NAMES_MAX)
        return sql_fail(error, "54011", "a list has at most %d columns", NAMES_MAX);
    if (sql_select_open(portal, error) ||
        sql_select_find_relation(portal->select, table, &target->relation, error))
        return OE_INVALID;

    const struct sql_relation *relation = target->relation;
    if (!names && relation->columns_error) {
        *error = *relation->columns_error;
        return OE_INVALID;
    }

    size_t n = names ? jvalue_count(names) : (size_t)relation->columns_n;
    target->known_n = relation->columns_n;
    target->indexes = arena_calloc(&portal->arena, n + 1, sizeof *target->indexes);
    target->columns = arena_calloc(&portal->arena, n + 1, sizeof *target->columns);
    if (!target->indexes || !target->columns) return sql_fail_memory(error);

    bool takes_new = is_written && is_topic(relation) && sql_relation_takes_new_fields(relation);
    int new_index = relation->columns_n;
    for (uint32_t i = 0; i < jvalue_count(names); i++)
        if (add_named_column(target, jvalue_item(names, i), takes_new ? &new_index : NULL, error))
            return OE_INVALID;

    for (; !names && target->n < relation->columns_n; target->n++) {
        target->indexes[target->n] = target->n;
        target->columns[target->n] = relation->columns[target->n];
    }
    return 0;
}

static int add_new_fields(struct sql_target *target, struct arena *arena, struct sql_error *error) {
    struct sql_column *fields = arena_calloc(arena, (size_t)target->n + 1, sizeof *fields);
    if (!fields) return sql_fail_memory(error);

    int n = 0;
    for (int i = 0; i < target->n; i++)
        if (target->indexes[i] >= target->known_n) fields[n++] = target->columns[i];
    return n ? sql_relation_add_fields(target->relation, fields, n, &target->relation, error) : 0;
}

int sql_target_apply_types(struct sql_target *target, struct arena *arena, struct sql_error *error) {
    const struct sql_relation *typed =
        sql_guesses_overrule(target->relation, target->indexes, target->columns, target->n, arena);
    if (!typed) return sql_fail_memory(error);

    target->relation = typed;
    return 0;
}

int sql_target_begin_writing(struct sql_portal *portal, struct sql_target *target, const char *command,
                             struct sql_error *error) {
    const struct sql_relation *relation = target->relation;
    if (sql_transaction_note_write(portal->session, command, error)) return OE_INVALID;
    if (is_topic(relation)) return add_new_fields(target, &portal->arena, error);

    if (strcmp(relation->schema, "latest"))
        return sql_fail(error, "42501", "permission denied for table %s", relation->name);
    sql_fail(error, "0A000", "cannot insert into \"latest.%s\"", relation->name);
    return sql_add_hint(error, "Insert into \"%s\" in the schema public.", relation->name);
}
