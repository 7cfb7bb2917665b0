/* regclass and its siblings: from a name, written as in SQL, to an OID and back. */
#include "services/sql/catalog/internal.h"
#include "services/sql/functions/text/text.h"

/* A part may be longer than PostgreSQL's 63 bytes, since a topic's name may. */
enum { PART_MAX = 256, PARTS_MAX = 3, PRINTED_MAX = 4 * PART_MAX, TREE_MAX = 1 << 20 };

/* database.schema.name, or its end. */
struct dotted_name {
    char parts[PARTS_MAX][PART_MAX];
    int n;
    const char *schema, *name; /* schema: NULL if there is none */
};

/* ---- reading ---- */

static int32_t skip_blanks(struct kstr text, int32_t at) {
    while (at < text.len && strchr(" \t\n\r\f", text.s[at])) at++;
    return at;
}

/* Returns where the part ends; -1: there is none, or it is too long. */
static int32_t read_part(struct kstr text, int32_t at, char part[PART_MAX]) {
    bool is_quoted = at < text.len && text.s[at] == '"';
    int32_t start = at, length = 0;

    for (at += is_quoted; at < text.len; at++) {
        char c = text.s[at];
        if (!is_quoted && (c == '.' || skip_blanks(text, at) > at)) break;
        if (is_quoted && c == '"') {
            if (at + 1 == text.len || text.s[at + 1] != '"') break;
            at++;
        }
        if (!is_quoted && c >= 'A' && c <= 'Z') c = (char)(c - 'A' + 'a');
        if (length == PART_MAX - 1) return -1;
        part[length++] = c;
    }
    part[length] = 0;

    if (is_quoted) return at < text.len ? at + 1 : -1;
    return at > start ? at : -1;
}

static int read_dotted_name(const struct sql_context *context, struct kstr text, struct dotted_name *out,
                            struct sql_error *error) {
    *out = (struct dotted_name){.name = ""};
    for (int32_t at = 0;; at++) {
        if (out->n == PARTS_MAX)
            return sql_fail(error, "42601", "improper relation name (too many dotted names): %.*s", text.len,
                            text.s);

        at = read_part(text, skip_blanks(text, at), out->parts[out->n++]);
        if (at >= 0) at = skip_blanks(text, at);
        if (at == text.len) break;
        if (at < 0 || text.s[at] != '.') return sql_fail(error, "42602", "invalid name syntax");
    }

    out->name = out->parts[out->n - 1];
    if (out->n > 1) out->schema = out->parts[out->n - 2];
    if (out->n == PARTS_MAX && strcmp(out->parts[0], context->database) != 0)
        return sql_fail(error, "0A000", "cross-database references are not implemented: %.*s", text.len,
                        text.s);
    return 0;
}

/* ---- finding ---- */

static int check_schema(const struct sql_context *context, const char *name, struct sql_error *error) {
    bool exists;
    if (sql_catalog_has_schema(context->catalog, name, &exists, error)) return OE_INVALID;
    return exists ? 0 : sql_fail(error, "3F000", "schema \"%s\" does not exist", name);
}

static int find_table(const struct sql_context *context, const struct dotted_name *name, uint32_t *oid,
                      struct sql_error *error) {
    struct catalog_table *table;
    if (catalog_table_by_name(context->catalog, name->schema, name->name, &table, error)) return OE_INVALID;
    if (!table)
        return sql_fail(error, "42P01", "relation \"%s%s%s\" does not exist",
                        name->schema ? name->schema : "", name->schema ? "." : "", name->name);
    *oid = table->oid;
    return 0;
}

static int find_procedure(const struct sql_context *context, const struct dotted_name *name, uint32_t *oid,
                          struct sql_error *error) {
    int n, found = 0;
    const struct catalog_procedure *all = catalog_procedures(context->catalog, &n);
    if (!all) return sql_fail_memory(error);

    const char *schema = name->name[0] == '_' ? "information_schema" : "pg_catalog";
    for (int i = 0; i < n && (!name->schema || !strcmp(name->schema, schema)); i++) {
        if (strcmp(all[i].name, name->name) != 0) continue;
        *oid = all[i].oid;
        found++;
    }
    if (found > 1) return sql_fail(error, "42725", "more than one function named \"%s\"", name->name);
    return found ? 0 : sql_fail(error, "42883", "function \"%s\" does not exist", name->name);
}

/* The TypeName of `SELECT NULL::type`; NULL if the statement has more than that. */
static const struct jvalue *find_type_name(const struct sql_statement *statement) {
    enum { MEMBERS = 3 }; /* the targets, and limitOption and op, which are always there */
    const struct jvalue *targets = jvalue_get(statement->node, "targetList");
    const struct jvalue *target = jvalue_get(jvalue_item(targets, 0), "ResTarget");
    const struct jvalue *cast = jvalue_get(jvalue_get(target, "val"), "TypeCast");

    bool is_alone = statement->node->len == MEMBERS && jvalue_count(targets) == 1 &&
                    !jvalue_get(target, "name") && jvalue_get(jvalue_get(cast, "arg"), "A_Const");
    return is_alone ? jvalue_get(cast, "typeName") : NULL;
}

/* A type's name has a grammar of its own, as in "timestamp(3) with time zone", so the parser reads it. */
static int parse_type(struct kstr text, struct arena *arena, uint32_t *oid, struct sql_error *error) {
    struct sql_statement *statements;
    int n;
    const char *select = arena_printf(arena, "SELECT NULL::%.*s", text.len, text.s);
    if (!select) return sql_fail_memory(error);
    if (sql_parse(select, arena, &statements, &n, error)) return OE_INVALID;

    const struct jvalue *type_name = n == 1 && !strchr(select, ';') ? find_type_name(statements) : NULL;
    if (!type_name) return sql_fail(error, "42601", "invalid type name \"%.*s\"", text.len, text.s);

    struct sql_type type;
    if (sql_resolve_type(type_name, &type, error)) return OE_INVALID;
    *oid = type.oid;
    return 0;
}

static int find_type(struct kstr text, uint32_t *oid, struct sql_error *error) {
    /* Without quotes, "char" is another type, and "any" a keyword. */
    const struct sql_type_info *info = sql_type_by_name(text);
    if (info && info->oid != SQL_CHAR && info->oid != SQL_ANY) {
        *oid = info->oid;
        return 0;
    }

    struct arena arena;
    arena_init(&arena, TREE_MAX);
    int err = parse_type(text, &arena, oid, error);
    if (err) error->location = -1;
    arena_free(&arena);
    return err;
}

static int find_object(const struct sql_context *context, uint32_t type, struct kstr text, uint32_t *oid,
                       struct sql_error *error) {
    if (type == SQL_REGTYPE) return find_type(text, oid, error);

    struct dotted_name name;
    if (read_dotted_name(context, text, &name, error)) return OE_INVALID;
    if (type == SQL_REGCLASS || type == SQL_REGPROC) {
        if (name.schema && check_schema(context, name.schema, error)) return OE_INVALID;
        return (type == SQL_REGCLASS ? find_table : find_procedure)(context, &name, oid, error);
    }

    if (name.schema) return sql_fail(error, "42602", "invalid name syntax");
    if (type == SQL_REGROLE) {
        *oid = CATALOG_ROLE;
        return strcmp(name.name, context->user) != 0
                   ? sql_fail(error, "42704", "role \"%s\" does not exist", name.name)
                   : 0;
    }

    *oid = catalog_schema_oid(name.name);
    return check_schema(context, name.name, error);
}

/* ---- printing ---- */

/* Fills *printed, unless another thread has. schema may be NULL. */
static const char *print_once(struct sql_catalog *catalog, const char **printed, const char *schema,
                              const char *name) {
    mutex_lock(&catalog->lock);
    if (!*printed) {
        struct strbuf text;
        strbuf_init(&text, PRINTED_MAX);
        if (schema) {
            sql_add_identifier(&text, kstr_of(schema));
            strbuf_adds(&text, ".");
        }
        sql_add_identifier(&text, kstr_of(name));
        if (strbuf_ok(&text)) *printed = arena_strndup(&catalog->arena, text.s, text.len);
        strbuf_free(&text);
    }
    const char *result = *printed;
    mutex_unlock(&catalog->lock);
    return result;
}

static const char *name_table(struct sql_catalog *catalog, uint32_t oid) {
    struct sql_error ignored;
    struct catalog_table *table;
    bool is_visible;
    if (catalog_table_by_oid(catalog, oid, &table, &ignored) || !table ||
        catalog_table_is_visible(catalog, table, &is_visible, &ignored))
        return NULL;
    return print_once(catalog, &table->printed, is_visible ? NULL : table->schema, table->name);
}

static const char *name_object(const struct sql_context *context, uint32_t type, uint32_t oid) {
    struct sql_catalog *catalog = context->catalog;
    switch (type) {
    case SQL_REGCLASS: return name_table(catalog, oid);
    case SQL_REGTYPE: return sql_type_by_oid(oid) ? sql_type_label(oid) : NULL;
    case SQL_REGROLE:
        return oid == CATALOG_ROLE ? print_once(catalog, &catalog->printed_user, NULL, context->user) : NULL;
    case SQL_REGPROC: {
        const struct catalog_procedure *procedure = catalog_procedure_by_oid(catalog, oid);
        return procedure ? procedure->name : NULL;
    }
    default: {
        struct sql_error ignored;
        const char *schema, *printed = NULL;
        if (catalog_schema_by_oid(catalog, oid, &schema, &ignored) || !schema) return NULL;
        return sql_is_user_schema_name(schema) ? print_once(catalog, &printed, NULL, schema) : schema;
    }
    }
}

const struct sql_object_names catalog_object_names = {find_object, name_object};

/* ---- to_regclass and its siblings ---- */

/* Only a missing object gives null. A wrong syntax, or a cluster that does not answer, stays an error. */
static int find_or_null(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    uint32_t oid = 0;
    result->is_null = find_object(call->context, call->result.oid, arguments[0].text, &oid, call->error) != 0;
    result->integer = oid;
    return !result->is_null || strstr("3F000 42P01 42704 42883 42725", call->error->state) ? 0 : OE_INVALID;
}

static const struct sql_function rows[] = {
    {"to_regclass", {SQL_TEXT}, SQL_REGCLASS, find_or_null},
    {"to_regnamespace", {SQL_TEXT}, SQL_REGNAMESPACE, find_or_null},
    {"to_regproc", {SQL_TEXT}, SQL_REGPROC, find_or_null},
    {"to_regrole", {SQL_TEXT}, SQL_REGROLE, find_or_null},
    {"to_regtype", {SQL_TEXT}, SQL_REGTYPE, find_or_null},
};

const struct sql_function_list catalog_name_functions = SQL_FUNCTION_LIST(rows);
