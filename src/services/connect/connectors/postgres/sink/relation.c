/* Each column travels as one parameter, an array of texts in the binary format, so no value is ever quoted or
 * becomes a part of the statement. The server zips the arrays into the relation r. */
#include "services/connect/connectors/postgres/sink/relation.h"

#include "base/bytes.h"

enum { TEXT_OID = 25, TEXT_ARRAY_OID = 1009, BINARY_FORMAT = 1 };

bool pgsink_has_primary_key(const struct pgsink_shape *shape) {
    for (int i = 0; i < shape->table->columns_n; i++)
        if ((shape->cells[i] == PGSINK_CELL_KEY) != shape->table->columns[i].is_in_primary_key) return false;
    return true;
}

const char *pgsink_scope_of(const struct pgsink_settings *settings, const struct pgsink_table *table) {
    bool has_children = table->placement == PGSINK_ROWS_MOVE || settings->children == PGSINK_CHILDREN_INCLUDE;
    return has_children ? "" : "ONLY ";
}

static bool is_sent(const struct pgsink_shape *shape, int i) {
    return pgsink_is_written(shape, i) || shape->cells[i] == PGSINK_CELL_COMPUTED;
}

void pgsink_begin_statement(struct strbuf *sql, const struct pgsink_relation *relation) {
    const struct pgsink_shape *shape = relation->rows->shape;
    strbuf_init(sql, PGSINK_STATEMENT_BYTES_MAX);
    strbuf_addf(sql, "WITH r AS (SELECT generate_series(1, %d) place", relation->n);

    int parameters = 0;
    for (int i = 0; i < shape->table->columns_n; i++)
        if (is_sent(shape, i)) strbuf_addf(sql, ", unnest($%d) c%d", ++parameters, i);
    strbuf_adds(sql, ")");
}

void pgsink_add_column_name(struct strbuf *sql, const struct pgsink_shape *shape, int i) {
    postgres_add_name(sql, kstr_of(shape->table->columns[i].name));
}

void pgsink_add_value(struct strbuf *sql, const struct pgsink_shape *shape, int i) {
    strbuf_addf(sql, "r.c%d::%s", i, shape->table->columns[i].cast);
}

void pgsink_add_key_condition(struct strbuf *sql, const struct pgsink_shape *shape, const char *keyword) {
    int keys = 0;
    for (int i = 0; i < shape->table->columns_n; i++) {
        if (shape->cells[i] != PGSINK_CELL_KEY) continue;
        strbuf_addf(sql, " %s t.", keys++ ? "AND" : keyword);
        pgsink_add_column_name(sql, shape, i);
        strbuf_adds(sql, " = ");
        pgsink_add_value(sql, shape, i);
    }
}

/* ---- the parameters ---- */

static uint8_t *put_number(uint8_t *to, int32_t number) {
    put_i32(to, number);
    return to + 4;
}

/* Null: there is no room. */
static struct kstr encode_column(const struct pgsink_row *rows, int rows_n, int column, struct arena *arena) {
    /* The dimensions, flags, the items' type, and the size and first index of the one dimension. */
    const int32_t header[] = {1, 0, TEXT_OID, rows_n, 1};
    size_t size = sizeof header;
    for (const struct pgsink_row *row = rows; row; row = row->next)
        size += 4 + (row->texts[column].len > 0 ? (size_t)row->texts[column].len : 0);

    uint8_t *array = size <= INT32_MAX ? arena_alloc(arena, size) : NULL, *to = array;
    if (!array) return KSTR_NULL;

    for (size_t i = 0; i < sizeof header / sizeof *header; i++) to = put_number(to, header[i]);
    for (const struct pgsink_row *row = rows; row; row = row->next) {
        struct kstr text = row->texts[column];
        to = put_number(to, text.len);
        if (text.len <= 0) continue;
        memcpy(to, text.s, (size_t)text.len);
        to += text.len;
    }
    return (struct kstr){(const char *)array, (int32_t)size};
}

static int send_with_parameters(const struct pgsink_relation *relation, const char *sql,
                                struct connect_error *error) {
    const struct pgsink_shape *shape = relation->rows->shape;
    struct arena *arena = relation->arena;
    struct postgres *db = relation->db;

    size_t most = (size_t)shape->table->columns_n;
    uint32_t *types = arena_calloc(arena, most, sizeof *types);
    const char **values = arena_calloc(arena, most, sizeof *values);
    int *lengths = arena_calloc(arena, most, sizeof *lengths);
    int *formats = arena_calloc(arena, most, sizeof *formats);
    if (!types || !values || !lengths || !formats) return connect_fail_size(error);

    int n = 0;
    for (int i = 0; i < shape->table->columns_n; i++) {
        if (!is_sent(shape, i)) continue;
        struct kstr array = encode_column(relation->rows, relation->n, i, arena);
        if (!array.s) return connect_fail_size(error);

        types[n] = TEXT_ARRAY_OID;
        values[n] = array.s;
        lengths[n] = array.len;
        formats[n++] = BINARY_FORMAT;
    }

    bool is_queued = db->pq.sendQueryParams(db->conn, sql, n, types, values, lengths, formats, 0);
    return is_queued ? 0 : postgres_fail(db, NULL, error);
}

int pgsink_send_statement(const struct pgsink_relation *relation, struct strbuf *sql,
                          struct pg_result **result, struct connect_error *error) {
    *result = NULL;
    int rc = strbuf_ok(sql) ? send_with_parameters(relation, sql->s, error) : connect_fail_size(error);
    strbuf_free(sql);
    return rc ? rc : postgres_finish(relation->db, result, error);
}
