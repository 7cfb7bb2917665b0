/* The fields' stored names need no escapes in a statement. DuckDB finds a file's columns by their ids, but
 * the fields inside them by their names. */
#include "services/connect/connectors/iceberg/rows/data_file.h"

#include <stdio.h>

#include "services/connect/connectors/iceberg/format/field.h"
#include "services/connect/connectors/iceberg/rows/bounds.h"
#include "services/connect/connectors/parquet/flat_lines.h"
#include "services/connect/connectors/parquet/footer.h"
#include "services/connect/connectors/parquet/values.h"

enum {
    TEXT_MAX = 256 << 20,
    READ_BYTES = 1 << 20,   /* bytes of lines read at a time, in addition to the longest line */
    GROUP_BYTES = 32 << 20, /* size of a row group in memory */
    CHUNK_ROWS = 2048,      /* that DuckDB reads at once, if a row group has so many */
    CHUNK_BYTES_MAX = 128 << 20,
};

/* The most rows in a row group, and values in a column's dictionary. More of them take time and memory, which
 * pays off only for merged files, since those last. */
static const struct group_limits {
    int rows, dictionary;
} new_groups = {16 * CHUNK_ROWS, 4096}, merged_groups = {PARQUET_GROUP_ROWS, PARQUET_GROUP_ROWS / 5};

/* ---- types ---- */

/* bytes_type: the type that stands for bytes. */
static void write_type(const struct iceberg_field *field, const char *bytes_type, struct strbuf *out) {
    strbuf_adds(out, field->type == ICEBERG_BINARY ? bytes_type : iceberg_type_names[field->type].duckdb);
    if (field->type == ICEBERG_DECIMAL) strbuf_addf(out, "(%d,%d)", field->precision, field->scale);
    if (!iceberg_type_is_nested(field->type)) return;

    for (int i = 0; i < field->children.n; i++) {
        if (field->type != ICEBERG_LIST) strbuf_adds(out, i ? ", " : "(");
        if (field->type == ICEBERG_STRUCT) strbuf_addf(out, "\"%s\" ", field->children.at[i]->stored.s);
        write_type(field->children.at[i], bytes_type, out);
    }
    strbuf_adds(out, field->type == ICEBERG_LIST ? "[]" : ")");
}

static void write_field_ids(const struct iceberg_field *parent, struct strbuf *out) {
    strbuf_adds(out, "{");
    if (parent->parent) strbuf_addf(out, "__duckdb_field_id: %d, ", parent->id);

    for (int i = 0; i < parent->children.n; i++) {
        const struct iceberg_field *field = parent->children.at[i];
        strbuf_addf(out, "%s'%s': ", i ? ", " : "", field->stored.s);
        if (iceberg_type_is_nested(field->type))
            write_field_ids(field, out);
        else
            strbuf_add_int(out, field->id);
    }
    strbuf_adds(out, "}");
}

/* ---- writing ---- */

/* Runs a statement that gives JSON. lines: those that it reads, or NULL. */
static int query_json(struct parquet_process *process, enum parquet_memory memory,
                      const struct flat_lines *lines, const struct strbuf *statement, struct arena *arena,
                      const struct jvalue **out, struct connect_error *error) {
    struct strbuf result = {.limit = TEXT_MAX};
    int err = 0;
    if (strbuf_ok(statement))
        err = parquet_process_query_with(process, memory, lines, statement->s, &result, error);
    *out = err ? NULL : jvalue_load(result.s, result.len, (struct jvalue_rules){0}, arena, NULL);
    if (!err && !*out) err = connect_fail(error, OE_AGAIN, "Cannot read the description of a Parquet file.");

    strbuf_free(&result);
    return err;
}

static struct strbuf begin_copy(void) {
    struct strbuf statement = {.limit = TEXT_MAX};
    strbuf_adds(&statement, "WITH written AS (COPY (SELECT ");
    return statement;
}

static int finish_copy(struct parquet_process *process, const struct flat_lines *lines,
                       struct iceberg_data_file *file, struct group_limits most, struct strbuf *statement,
                       struct connect_error *error) {
    int rows = (GROUP_BYTES / PARQUET_CELL_BYTES / file->schema->root->size / CHUNK_ROWS + 1) * CHUNK_ROWS;
    strbuf_adds(statement, ") TO ");
    parquet_quote(file->path, '\'', statement);
    strbuf_addf(statement,
                " (FORMAT parquet, COMPRESSION '%s', USE_TMP_FILE false, RETURN_STATS, ROW_GROUP_SIZE %d, "
                "ROW_GROUP_SIZE_BYTES %d, DICTIONARY_SIZE_LIMIT %d, WRITE_BLOOM_FILTER false, FIELD_IDS ",
                file->codec, rows < most.rows ? rows : most.rows, GROUP_BYTES,
                most.dictionary < rows / 5 ? most.dictionary : rows / 5);
    write_field_ids(file->schema->root, statement);
    strbuf_adds(statement, ")) SELECT json_array(count, column_statistics)::VARCHAR FROM written");

    struct arena arena;
    const struct jvalue *written = NULL;
    arena_init(&arena, SIZE_MAX);
    int err = query_json(process, PARQUET_MEMORY_AMPLE, lines, statement, &arena, &written, error);
    strbuf_free(statement);

    if (!err && !jvalue_integer(jvalue_item(written, 0), 0, INT64_MAX, &file->rows))
        err = connect_fail(error, OE_INVALID, "DuckDB has not counted the rows of a Parquet file.");
    if (!err) err = parquet_footer_complete(file->path, error);
    if (!err) iceberg_bounds_read(file, jvalue_item(written, 1));
    arena_free(&arena);
    return err;
}

/* Top-level columns that the lines hold in a faster form (cell.h), and how DuckDB converts them back. */
static const struct conversion {
    const char *from, *function;
} conversions[ICEBERG_TYPES] = {
    [ICEBERG_TIMESTAMP] = {"BIGINT", "make_timestamp"},
    [ICEBERG_TIMESTAMPTZ] = {"BIGINT", "make_timestamptz"},
    [ICEBERG_BINARY] = {"VARCHAR", "from_base64"},
};

/* Appends the expression for a top-level column, and what it needs of the lines to *members. */
static void select_column(const struct iceberg_schema *schema, const struct iceberg_field *field,
                          struct strbuf *members, struct strbuf *out) {
    const struct conversion *conversion = &conversions[field->type];
    bool is_headers = field == schema->own[OWN_HEADERS]; /* a line leaves out the empty list */

    if (field->has_cells) {
        strbuf_addf(members, "%s'%d': '%s", members->len ? ", " : "", field->id, conversion->from ?: "");
        if (!conversion->from) write_type(field, "VARCHAR", members);
        strbuf_adds(members, "'");
    }

    if (!field->has_cells)
        strbuf_adds(out, is_headers ? "[]" : "NULL");
    else if (is_headers)
        strbuf_addf(out, "coalesce(\"%d\", [])", field->id);
    else
        strbuf_addf(out, "%s(\"%d\")", conversion->function ?: "", field->id);
    strbuf_adds(out, "::");
    write_type(field, "BLOB", out);
    strbuf_addf(out, " AS \"%s\"", field->stored.s);
}

static uint32_t flat_type_of(enum iceberg_type type) {
    switch (type) {
    case ICEBERG_BOOLEAN: return SQL_BOOL;
    case ICEBERG_INT:
    case ICEBERG_LONG:
    case ICEBERG_TIMESTAMP:
    case ICEBERG_TIMESTAMPTZ: return SQL_INT8;
    case ICEBERG_FLOAT:
    case ICEBERG_DOUBLE: return SQL_FLOAT8;
    default: return SQL_TEXT;
    }
}

/* false: there are too many. */
static bool add_flat_member(struct flat_lines *lines, int id, uint32_t type) {
    if (lines->members_n == FLAT_LINES_MEMBERS_MAX) return false;

    struct flat_member *member = &lines->members[lines->members_n++];
    snprintf(member->name, sizeof member->name, "%d", id);
    member->type = type;
    return true;
}

/* Another engine may have added fields to a header, or reordered them. */
static bool are_plain_headers(const struct iceberg_schema *schema, const struct iceberg_field *field) {
    if (field != schema->own[OWN_HEADERS]) return false;

    const struct iceberg_field *header = field->children.at[0];
    return header->children.n == 2 && header->children.at[0]->type == ICEBERG_STRING;
}

/* false: they have nested values other than headers, or too many members. */
static bool describe_flat_lines(const struct iceberg_schema *schema, const char *path,
                                struct flat_lines *lines) {
    for (int i = 0; i < schema->root->children.n; i++) {
        const struct iceberg_field *field = schema->root->children.at[i];
        if (!field->has_cells) continue;

        bool is_added = false;
        if (!iceberg_type_is_nested(field->type))
            is_added = add_flat_member(lines, field->id, flat_type_of(field->type));
        else if (are_plain_headers(schema, field))
            is_added = add_flat_member(lines, field->id, FLAT_HEADER_KEYS) &&
                       add_flat_member(lines, field->id, FLAT_HEADER_VALUES);
        if (!is_added) return false;
    }
    return snprintf(lines->path, sizeof lines->path, "%s", path) < (int)sizeof lines->path;
}

static void write_flat_reader(const struct flat_lines *lines, struct strbuf *out) {
    for (int i = 0; i < lines->members_n; i++) {
        const struct flat_member *member = &lines->members[i];
        if (member->type == FLAT_HEADER_VALUES) continue;

        strbuf_adds(out, i ? ", " : "(SELECT ");
        if (member->type == FLAT_HEADER_KEYS)
            strbuf_addf(out, "list_zip(c%d, c%d)", i, i + 1);
        else
            strbuf_addf(out, "c%d", i);
        strbuf_addf(out, " AS \"%s\"", member->name);
    }
    strbuf_adds(out, " FROM " FLAT_LINES_TABLE ")");
}

int iceberg_data_file_write(struct parquet_process *process, struct iceberg_data_file *file,
                            const char *lines_path, size_t longest_line, struct connect_error *error) {
    const struct iceberg_field *root = file->schema->root;
    struct strbuf statement = begin_copy(), columns = {.limit = TEXT_MAX};

    for (int i = 0; i < root->children.n; i++) {
        if (i) strbuf_adds(&statement, ", ");
        select_column(file->schema, root->children.at[i], &columns, &statement);
    }

    strbuf_adds(&statement, " FROM ");
    struct flat_lines lines = {0};
    bool is_flat = describe_flat_lines(file->schema, lines_path, &lines);
    if (is_flat)
        write_flat_reader(&lines, &statement);
    else
        parquet_write_reader(lines_path, longest_line + READ_BYTES, &columns, &statement);
    strbuf_free(&columns);
    return finish_copy(process, is_flat ? &lines : NULL, file, new_groups, &statement, error);
}

/* ---- merging ---- */

/* A file's schema, depth first. Each node is an array of these. */
enum { NODE_ID, NODE_NAME, NODE_CHILDREN, NODE_TYPE, NODE_IS_REPEATED, NODE_PRECISION, NODE_SCALE };

struct comparison {
    const struct jvalue *nodes;
    size_t next;
    int added_item_fields; /* that the table has in lists and maps, and the file lacks */
};

static int64_t number_at(const struct jvalue *array, size_t index) {
    int64_t number = -1;
    jvalue_integer(jvalue_item(array, index), 0, INT32_MAX, &number);
    return number;
}

static const struct jvalue *take_node(struct comparison *comparison) {
    return jvalue_item(comparison->nodes, comparison->next++);
}

static void skip_children(struct comparison *comparison, const struct jvalue *node) {
    for (int64_t left = 1; node; node = take_node(comparison)) {
        if (number_at(node, NODE_CHILDREN) > 0) left += number_at(node, NODE_CHILDREN);
        if (!--left) break;
    }
}

static bool holds_type(const struct iceberg_field *field, const struct jvalue *node) {
    struct kstr type = jvalue_kstr(jvalue_item(node, NODE_TYPE));
    if (field->type == ICEBERG_DECIMAL)
        return number_at(node, NODE_SCALE) == field->scale &&
               number_at(node, NODE_PRECISION) <= field->precision;
    return kstr_is(type, iceberg_type_names[field->type].duckdb) ||
           (field->type == ICEBERG_LONG && kstr_is(type, "INTEGER")) ||
           (field->type == ICEBERG_DOUBLE && kstr_is(type, "FLOAT"));
}

static const struct iceberg_field *find_by_id(const struct iceberg_field *parent, int64_t id) {
    for (int i = 0; i < parent->children.n; i++)
        if (parent->children.at[i]->id == id) return parent->children.at[i];
    return NULL;
}

static bool matches_node(struct comparison *comparison, const struct iceberg_field *field,
                         const struct jvalue *node, bool is_in_item) {
    if (!iceberg_type_is_nested(field->type)) return holds_type(field, node);
    if (field->type != ICEBERG_STRUCT) {
        node = take_node(comparison);
        if (!jvalue_is(jvalue_item(node, NODE_IS_REPEATED), J_TRUE)) return false;
        is_in_item = true;
    }

    int added = field->size - 1;
    for (int64_t left = number_at(node, NODE_CHILDREN); left > 0; left--) {
        const struct jvalue *inner = take_node(comparison);
        const struct iceberg_field *child = find_by_id(field, number_at(inner, NODE_ID));
        if (!child && !field->parent && number_at(inner, NODE_ID) >= 0) {
            skip_children(comparison, inner); /* the column has been dropped */
            continue;
        }

        if (!child || !matches_node(comparison, child, inner, is_in_item)) return false;
        if (field->parent && !kstr_is(jvalue_kstr(jvalue_item(inner, NODE_NAME)), child->stored.s))
            return false;
        added -= child->size;
    }
    if (is_in_item) comparison->added_item_fields += added;
    return added < field->size - 1;
}

int iceberg_data_file_can_merge(struct parquet_process *process, const struct iceberg_schema *schema,
                                const char *path, bool *can_merge, struct connect_error *error) {
    /* The nodes, and what one chunk of rows has at most: its bytes, and the values of one field. */
    struct strbuf statement = {.limit = TEXT_MAX};
    strbuf_adds(&statement,
                "SELECT json_array((SELECT list(json_array(field_id, name, num_children, duckdb_type, "
                "repetition_type = 'REPEATED', \"precision\", scale)) FROM parquet_schema(");
    parquet_quote(path, '\'', &statement);
    strbuf_addf(&statement,
                ")), max(bytes // chunks), max(items // chunks))::VARCHAR FROM ("
                "SELECT sum(total_uncompressed_size + %d * num_values) AS bytes, max(num_values) AS items, "
                "greatest(1, max(row_group_num_rows) // %d) AS chunks FROM parquet_metadata(",
                PARQUET_CELL_BYTES, CHUNK_ROWS);
    parquet_quote(path, '\'', &statement);
    strbuf_adds(&statement, ") GROUP BY row_group_id)");

    struct arena arena;
    const struct jvalue *file;
    arena_init(&arena, SIZE_MAX);
    int err = query_json(process, PARQUET_MEMORY_USUAL, NULL, &statement, &arena, &file, error);
    strbuf_free(&statement);

    struct comparison comparison = {jvalue_item(file, 0)};
    int64_t bytes = number_at(file, 1), values = number_at(file, 2);
    *can_merge = bytes >= 0 && values >= 0 &&
                 matches_node(&comparison, schema->root, take_node(&comparison), false) &&
                 bytes + values * comparison.added_item_fields * PARQUET_CELL_BYTES <= CHUNK_BYTES_MAX;
    arena_free(&arena);
    return err;
}

int iceberg_data_file_merge(struct parquet_process *process, struct iceberg_data_file *file,
                            const char *const *paths, int n, const char *deleted,
                            struct connect_error *error) {
    ASSERT(n > 0);
    const struct iceberg_field *root = file->schema->root;
    struct strbuf statement = begin_copy();
    for (int i = 0; i < n; i++) {
        strbuf_adds(&statement, i ? ", " : "* FROM read_parquet([");
        parquet_quote(paths[i], '\'', &statement);
    }

    strbuf_adds(&statement, "], hive_partitioning = false, schema = MAP {");
    for (int i = 0; i < root->children.n; i++) {
        const struct iceberg_field *field = root->children.at[i];
        strbuf_addf(&statement, "%s%d: {name: '%s', type: '", i ? ", " : "", field->id, field->stored.s);
        write_type(field, "BLOB", &statement);
        strbuf_adds(&statement, "', default_value: NULL}");
    }
    strbuf_adds(&statement, "})");

    if (deleted) strbuf_addf(&statement, " WHERE (%s) IS NOT TRUE", deleted);
    return finish_copy(process, NULL, file, merged_groups, &statement, error);
}
