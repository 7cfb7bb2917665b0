#include "services/sql/continuous/sink.h"

#include "kafka/security/own_names.h"
#include "services/sql/compiler/node.h"
#include "services/sql/continuous/star.h"
#include "services/sql/tables/bytes.h"
#include "services/sql/tables/encoder.h"

enum { ROW_MEMORY_MAX = 512 << 20, ROW_MEMORY_INLINE = 4096 };

/* ---- which of the query's columns are written ---- */

static int find_column(const struct sql_relation *relation, const char *name) {
    for (int i = 0; i < relation->columns_n; i++)
        if (!strcmp(relation->columns[i].name, name)) return i;
    return -1;
}

/* The table that has it unchanged, and under this name; NULL: there is none. */
static const struct sql_relation *source_of(const struct sql_plan *plan,
                                            const struct sql_result_column *column) {
    for (int i = 0; i < plan->scans_n; i++) {
        const struct sql_relation *relation = plan->scans[i].relation;
        if (relation->oid == column->relation &&
            !strcmp(relation->columns[column->number - 1].name, column->name))
            return relation;
    }
    return NULL;
}

static const struct sql_relation *source_by_name(const struct sql_plan *plan, const char *name) {
    for (int i = 0; i < plan->columns_n; i++)
        if (!strcmp(plan->columns[i].name, name)) return source_of(plan, &plan->columns[i]);
    return NULL;
}

static bool is_field(const struct sql_relation *topic, const char *name) {
    return find_column(topic, name) < topic->columns_n - SQL_OWN_COLUMNS;
}

static const struct sql_layout *layout_of(const struct sql_relation *topic) {
    return ((const struct sql_table *)topic)->layout;
}

/* Does the query have a column of this name that is not simply that of `whole`? */
static bool is_replaced(const struct sql_plan *plan, const struct sql_relation *whole, const char *name) {
    for (int i = 0; i < plan->columns_n; i++)
        if (!strcmp(plan->columns[i].name, name) && source_of(plan, &plan->columns[i]) != whole) return true;
    return false;
}

/* A record's place is not copied. `*` has both a record's fields and its value. The value is written if the
 * query adds no field. Otherwise the fields are, but from the value if both topics have plain JSON, so that
 * no guessed type changes them. NULL in `names`: the column is left out. */
static void name_by_query(struct sql_sink *sink, bool is_plain, const struct sql_plan *plan,
                          const char **names) {
    const struct sql_relation *topic = sink->relation, *whole = source_by_name(plan, "_value");
    if (whole != source_by_name(plan, "_offset")) whole = NULL;

    bool adds_fields = false;
    for (int i = 0; whole && i < plan->columns_n; i++)
        adds_fields |= is_field(topic, plan->columns[i].name) && source_of(plan, &plan->columns[i]) != whole;

    bool has_schema = whole && layout_of(whole)->value.schema;
    bool writes_columns = adds_fields && (has_schema || !is_plain);
    if (adds_fields && is_plain) sink->star = SQL_STAR_MERGED;
    if (adds_fields && !is_plain && !has_schema && !layout_of(whole)->is_declared)
        sink->star = SQL_STAR_CHECKED;

    for (int i = 0; i < plan->columns_n; i++) {
        const char *name = names[i] = plan->columns[i].name;
        const struct sql_relation *source = source_of(plan, &plan->columns[i]);
        if (source && (!strcmp(name, "_partition") || !strcmp(name, "_offset"))) names[i] = NULL;
        if (!whole || source != whole) continue;

        if (is_field(topic, name) && (!writes_columns || is_replaced(plan, whole, name))) names[i] = NULL;
        if (adds_fields && !strcmp(name, "_value")) {
            names[i] = NULL;
            sink->star_table = (const struct sql_table *)whole;
            sink->star_place = i;
        }
    }
}

static int name_by_list(const struct jvalue *list, const struct sql_plan *plan, const char **names,
                        struct sql_error *error) {
    if (node_count(list) != plan->columns_n)
        return sql_fail(error, "42601", "INSERT has more %s",
                        node_count(list) > plan->columns_n ? "target columns than expressions"
                                                           : "expressions than target columns");

    for (int i = 0; i < plan->columns_n; i++) {
        const struct jvalue *target = node_fields(node_at(list, i));
        if (jvalue_get(target, "indirection"))
            return sql_fail_at(error, node_location(target), "0A000",
                               "inserting into a part of a column is not supported");
        names[i] = node_text(target, "name");
    }
    return 0;
}

static int check_names(const struct sql_relation *topic, const char *const *names, int n,
                       struct sql_error *error) {
    bool has_fields = false, has_value = false;
    for (int i = 0; i < n; i++) {
        if (!names[i]) continue;
        if (!strcmp(names[i], "?column?"))
            return sql_fail(error, "42601", "column %d of the query needs a name: give it one with AS",
                            i + 1);
        if (!strcmp(names[i], "_offset"))
            return sql_fail(error, "428C9", "cannot insert a non-DEFAULT value into column \"_offset\"");
        for (int k = 0; k < i; k++)
            if (names[k] && !strcmp(names[k], names[i]))
                return sql_fail(error, "42701", "column \"%s\" specified more than once", names[i]);

        has_fields |= is_field(topic, names[i]);
        has_value |= !strcmp(names[i], "_value");
    }
    return has_fields && has_value
               ? sql_fail(error, "22000",
                          "a continuous query can write either fields or _value, but not both")
               : 0;
}

/* ---- the relation ---- */

static int find_topic(struct sql_sink *sink, struct sql_step *step, struct sql_error *error) {
    const struct jvalue *table = jvalue_get(sink->insert, "relation");
    if (step->environment.find_relation(&step->context, node_text(table, "schemaname"),
                                        node_text(table, "relname"), &sink->relation, error))
        return OE_INVALID;

    const char *name = sink->relation->name;
    if (strcmp(sink->relation->schema, "public") != 0)
        return sql_fail(error, "42809", "cannot insert into \"%s.%s\"", sink->relation->schema, name);
    if (internal_topic_holds(name, (int32_t)strlen(name)))
        return sql_fail(error, "42501", "permission denied for table %s", name);
    if (!strcmp(name, step->plan.scans[step->plan.stream_scan].relation->name))
        return sql_fail(error, "42P17", "a continuous query cannot write to \"%s\", which it also reads",
                        name);
    return 0;
}

/* Gives each column of the plan its target, and the relation the fields that it lacks. blank: as from
 * sql_relation_drop_fields. */
static int match_columns(struct sql_sink *sink, struct sql_step *step, const struct sql_relation *blank,
                         const char *const *names, struct sql_column *targets, struct sql_error *error) {
    const struct sql_plan *plan = &step->plan;
    struct sql_column *fields = arena_calloc(&step->arena, (size_t)plan->columns_n + 1, sizeof *fields);
    if (!fields) return sql_fail_memory(error);
    const struct sql_relation *relation = blank ? blank : sink->relation;

    int fields_n = 0;
    sink->n = 0;
    for (int i = 0; i < plan->columns_n; i++) {
        targets[i] = (struct sql_column){names[i] ? names[i] : plan->columns[i].name, plan->columns[i].type};

        /* A field that is copied within its record need not be decoded, and so cannot be a misfit. */
        if (!names[i] && is_field(sink->relation, targets[i].name)) targets[i].type.oid = 0;
        if (!names[i]) continue;

        int index = find_column(relation, names[i]);
        if (index < 0 && !blank)
            return sql_fail(error, "42703", "column \"%s\" of relation \"%s\" does not exist", names[i],
                            relation->name);
        if (index >= 0) {
            targets[i] = relation->columns[index];
        } else {
            index = relation->columns_n + fields_n;
            fields[fields_n++] = targets[i];
        }
        sink->places[sink->n] = i;
        sink->indexes[sink->n++] = index;
    }

    /* The first row would meet the same error, but CREATE is to tell it. */
    const struct sql_layout *layout = layout_of(relation);
    if (fields_n && layout->registry_error && !layout->has_plain_values) {
        *error = *layout->registry_error;
        return OE_INVALID;
    }
    return blank ? sql_relation_add_fields(blank, fields, fields_n, &sink->relation, error) : 0;
}

/* A row for a tombstone is of use only if it says which record was deleted, as that of `_key AS id` does. */
static bool makes_rows_of_tombstones(const struct sql_plan *plan, const char *const *names) {
    if (plan->window.function || plan->reads_tombstones) return true;

    const struct sql_plan_scan *scan = &plan->scans[plan->stream_scan];
    int fields_n = layout_of(scan->relation)->fields_n;
    bool names_record = scan->is_used[fields_n + SQL_OWN_KEY];
    for (int i = 0; i < plan->columns_n; i++) {
        if (names[i] && !strcmp(names[i], "_key")) return false;
        names_record |=
            plan->columns[i].relation == scan->relation->oid && plan->columns[i].number > fields_n;
    }
    return names_record;
}

bool sql_sink_writes_key(const struct sql_sink *sink, const struct sql_plan *plan) {
    const struct jvalue *list = jvalue_get(sink->insert, "cols");
    for (int i = 0; i < (list ? node_count(list) : plan->columns_n); i++) {
        const char *name = list ? node_text(node_fields(node_at(list, i)), "name") : plan->columns[i].name;
        if (kstr_is(kstr_of(name), "_key")) return true;
    }
    return false;
}

int sql_sink_prepare(struct sql_sink *sink, struct sql_step *step, struct sql_error *error) {
    int n = step->plan.columns_n;
    const char **names = (const char **)arena_calloc(&step->arena, (size_t)n + 1, sizeof(const char *));
    struct sql_column *targets = arena_calloc(&step->arena, (size_t)n + SQL_DELETE_COLUMNS, sizeof *targets);
    sink->places = arena_calloc(&step->arena, (size_t)n + 1, sizeof *sink->places);
    sink->indexes = arena_calloc(&step->arena, (size_t)n + 1, sizeof *sink->indexes);
    sink->values = arena_calloc(&step->arena, (size_t)n + 1, sizeof *sink->values);
    if (!names || !targets || !sink->places || !sink->indexes || !sink->values) return sql_fail_memory(error);

    const struct sql_relation *blank = NULL;
    if (find_topic(sink, step, error) || sql_relation_drop_fields(sink->relation, &blank, error))
        return OE_INVALID;

    const struct jvalue *list = jvalue_get(sink->insert, "cols");
    sink->star = SQL_STAR_NONE;
    if (!list) name_by_query(sink, blank != NULL, &step->plan, names);
    if ((list && name_by_list(list, &step->plan, names, error)) ||
        check_names(sink->relation, names, n, error) ||
        match_columns(sink, step, blank, names, targets, error))
        return OE_INVALID;

    /* Only a step that has a tombstone pays for the second scan. */
    step->passes_deletes = step->has_tombstones && !makes_rows_of_tombstones(&step->plan, names);
    for (int i = 0; step->passes_deletes && i < SQL_DELETE_COLUMNS; i++)
        targets[n++] = (struct sql_column){"", sql_type_of(SQL_INT8)};
    return sql_step_compile(step, targets, n, error);
}

/* ---- as an output ---- */

static bool is_own_column(const struct sql_sink *sink, int index) {
    int own = index - layout_of(sink->relation)->fields_n;
    return own >= 0 && own < SQL_OWN_COLUMNS;
}

static int begin_step(struct sql_output *output, struct sql_step *step, struct sql_engine **engine,
                      struct sql_error *error) {
    struct sql_sink *sink = (struct sql_sink *)output;
    if (!sink->engine && sql_engine_open(sink->limits, &sink->engine, error)) return OE_INVALID;
    *engine = sink->engine;
    if (sql_sink_prepare(sink, step, error)) return OE_INVALID;

    hashmap_free(&sink->named);
    hashmap_init(&sink->named, 0);
    for (int i = 0; sink->star && i < sink->n; i++) {
        const char *name = sink->relation->columns[sink->indexes[i]].name;
        if (!is_own_column(sink, sink->indexes[i])) hashmap_put(&sink->named, name, strlen(name), sink);
    }
    return 0;
}

/* Inserts the row in sink->values with this _value in the place of its fields. NULL makes a tombstone. */
static int insert_with_value(struct sql_sink *sink, const struct sql_step *step, struct sql_value value,
                             struct sql_error *error) {
    int indexes[SQL_OWN_COLUMNS] = {layout_of(sink->relation)->fields_n + SQL_OWN_VALUE}, n = 1;
    struct sql_value values[SQL_OWN_COLUMNS] = {value};

    for (int i = 0; i < sink->n; i++) {
        if (!is_own_column(sink, sink->indexes[i]) || sink->indexes[i] == indexes[0]) continue;
        indexes[n] = sink->indexes[i];
        values[n++] = sink->values[i];
    }
    return sql_tables_insert(sink->tables, sink->relation, indexes, values, n, &step->context, error);
}

static int insert_columns(struct sql_sink *sink, const struct sql_step *step, struct sql_error *error) {
    return sql_tables_insert(sink->tables, sink->relation, sink->indexes, sink->values, sink->n,
                             &step->context, error);
}

/* The field in sink->text becomes a column. The step is then taken again, and looks for it in the target. */
static int learn_missed_field(const struct sql_sink *sink, struct kstr record, struct sql_error *error) {
    const struct sql_table *table = sink->star_table;
    mutex_lock(table->sample_lock);
    sql_fields_learn(&table->sample->fields, record.s, (size_t)record.len);
    mutex_unlock(table->sample_lock);

    sql_fail(error, SQL_STATE_WIDENED, "topic \"%s\" has the field \"%s\", which is none of its columns",
             table->topic->name, strbuf_str(&sink->text));
    return sql_add_hint(error, "Name the columns to write, in the place of *.");
}

/* whole: the _value of `*`. If it is no JSON object it has no place for further fields, and is copied. */
static int insert_star(struct sql_sink *sink, const struct sql_step *step, struct sql_value whole,
                       struct arena *arena, struct sql_error *error) {
    struct kstr record;
    if (!sql_star_read(whole.text, sink->star_table->layout->has_envelopes, arena, &record))
        return sql_fail_memory(error);
    strbuf_reset(&sink->text);

    if (sink->star == SQL_STAR_CHECKED) {
        if (!sql_star_find_other(record, &sink->named, &sink->text)) return insert_columns(sink, step, error);
        return learn_missed_field(sink, record, error);
    }

    struct sql_encoded_row encoded;
    struct sql_inserted_row row = {sink->indexes, sink->values, sink->n};
    if (sql_encode_row((const struct sql_table *)sink->relation, &row, arena, &encoded, error))
        return OE_INVALID;

    struct kstr added = {(const char *)encoded.record.value, encoded.record.value_len};
    if (sql_star_merge(record, added, &sink->named, &sink->text)) {
        struct kstr merged = {sink->text.s, (int32_t)sink->text.len};
        if (!strbuf_ok(&sink->text) || !sql_text_of_bytes(merged, arena, &whole.text))
            return sql_fail_memory(error);
    }
    return insert_with_value(sink, step, whole, error);
}

static int insert_row(struct sql_output *output, const struct sql_step *step, const struct sql_value *row,
                      struct sql_error *error) {
    struct sql_sink *sink = (struct sql_sink *)output;
    for (int i = 0; i < sink->n; i++) sink->values[i] = row[sink->places[i]];

    if (step->passes_deletes &&
        row[step->plan.columns_n - SQL_DELETE_COLUMNS + SQL_DELETE_KIND].integer == SQL_ROW_DELETE)
        return insert_with_value(sink, step, SQL_NULL, error);
    if (!sink->star || row[sink->star_place].is_null) return insert_columns(sink, step, error);

    uint64_t memory[ROW_MEMORY_INLINE / sizeof(uint64_t)];
    struct arena arena;
    arena_init_with(&arena, memory, sizeof memory, ROW_MEMORY_MAX);
    int err = insert_star(sink, step, row[sink->star_place], &arena, error);
    arena_free(&arena);
    return err;
}

static void discard_rows(struct sql_output *output) {
    sql_tables_roll_back(((struct sql_sink *)output)->tables, 0);
}

int sql_sink_init(struct sql_sink *sink, const struct jvalue *insert, struct sql_stream_query *query,
                  struct arena *arena, struct sql_error *error) {
    *sink = (struct sql_sink){{begin_step, insert_row, discard_rows}, query->tables, insert};
    strbuf_init(&sink->text, ROW_MEMORY_MAX);
    const struct jvalue *select = jvalue_get(jvalue_get(insert, "selectStmt"), "SelectStmt"),
                        *with = jvalue_get(insert, "withClause");
    if (!select) return sql_fail(error, "42601", "a continuous query must be an INSERT INTO ... SELECT");
    if (jvalue_get(insert, "onConflictClause") || jvalue_get(insert, "returningList"))
        return sql_fail(error, "0A000", "ON CONFLICT and RETURNING are not supported");
    if (with && jvalue_get(select, "withClause"))
        return sql_fail(error, "0A000", "WITH both before INSERT and in its query is not supported");

    query->select = with ? jvalue_with(select, "withClause", *with, arena) : select;
    return query->select ? 0 : sql_fail_memory(error);
}

void sql_sink_free(struct sql_sink *sink) {
    sql_engine_close(sink->engine);
    hashmap_free(&sink->named);
    strbuf_free(&sink->text);
}
