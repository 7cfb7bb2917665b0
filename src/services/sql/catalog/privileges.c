/* has_table_privilege and its siblings, which tools call to choose what they show.
 *
 * A table has SELECT if Kafka's ACLs let the user read its topic, and one in `public` has INSERT if they let
 * the user write. No table has any other privilege.
 *
 * The arguments are [user,] object, [column,] privileges. A missing object is an error if it is given by its
 * name, and null if by its OID. */

#include "base/match.h"
#include "services/sql/catalog/internal.h"

#define GRANT_OPTION " WITH GRANT OPTION"

enum { FIRST = 1, SECOND = 2 };

/* Lists of privileges end with NULL. */
struct rights {
    const char *const *known;
    unsigned held; /* a bit for each */
};

static struct kstr trim_blanks(struct kstr text) {
    while (text.len && strchr(" \t\n\r", text.s[0])) text = (struct kstr){text.s + 1, text.len - 1};
    while (text.len && strchr(" \t\n\r", text.s[text.len - 1])) text.len--;
    return text;
}

static int check_privilege(struct sql_call *call, struct kstr privilege, struct rights rights,
                           bool *is_held) {
    int32_t length = privilege.len - (int32_t)strlen(GRANT_OPTION);
    bool asks_to_grant =
        length > 0 &&
        kstr_is_ignoring_case((struct kstr){privilege.s + length, privilege.len - length}, GRANT_OPTION);
    struct kstr name = {privilege.s, asks_to_grant ? length : privilege.len};

    for (int i = 0; rights.known[i]; i++) {
        if (!kstr_is_ignoring_case(name, rights.known[i])) continue;
        if ((rights.held >> i & 1) && !asks_to_grant) *is_held = true;
        return 0;
    }
    return sql_fail(call->error, "22023", "unrecognized privilege type: \"%.*s\"", privilege.len,
                    privilege.s);
}

/* Is any of the last argument's privileges held? A result that is null stays so. */
static int check_privileges(struct sql_call *call, const struct sql_value *arguments, struct rights rights,
                            struct sql_value *result) {
    struct kstr list = arguments[call->arguments_n - 1].text;
    result->boolean = false;
    for (int32_t start = 0, end = 0; end <= list.len; end++) {
        if (end < list.len && list.s[end] != ',') continue;
        if (check_privilege(call, trim_blanks((struct kstr){list.s + start, end - start}), rights,
                            &result->boolean))
            return OE_INVALID;
        start = end + 1;
    }
    return 0;
}

static bool is_named(const struct sql_call *call, int argument) {
    return call->function->arguments[argument] == SQL_TEXT || call->function->arguments[argument] == SQL_NAME;
}

/* Whether the argument is the session's user. PostgreSQL's own roles and `public` exist, and hold nothing. */
static int check_role(struct sql_call *call, const struct sql_value *arguments, int argument, bool *is_user) {
    struct sql_value role = arguments[argument];
    if (!is_named(call, argument)) {
        *is_user = role.integer == CATALOG_ROLE;
        return 0;
    }

    *is_user = kstr_is(role.text, call->context->user);
    if (*is_user || kstr_is(role.text, "public") || (role.text.len > 3 && !memcmp(role.text.s, "pg_", 3)))
        return 0;
    return sql_fail(call->error, "42704", "role \"%.*s\" does not exist", role.text.len, role.text.s);
}

/* object: the number of its argument, which is 1 after a user. */
static int answer(struct sql_call *call, const struct sql_value *arguments, int object, struct rights rights,
                  struct sql_value *result) {
    bool is_user = true;
    if (object && check_role(call, arguments, 0, &is_user)) return OE_INVALID;
    if (!is_user) rights.held = 0;
    return check_privileges(call, arguments, rights, result);
}

/* ---- tables ---- */

static const char *const of_tables[] = {"SELECT",   "INSERT",  "UPDATE", "REFERENCES", "DELETE",
                                        "TRUNCATE", "TRIGGER", "RULE",   NULL};
static const char *const of_columns[] = {"SELECT", "INSERT", "UPDATE", "REFERENCES", NULL};

/* Returns the privileges held on a table, as bits for either list above. table may be NULL. */
static unsigned held_on(const struct catalog_table *table) {
    if (!table) return 0;
    return (table->lacks_read ? 0 : FIRST) | (catalog_may_insert(table) ? SECOND : 0);
}

static int find_table(struct sql_call *call, const struct sql_value *arguments, int object,
                      struct catalog_table **table) {
    uint32_t oid = 0;
    if (!is_named(call, object))
        oid = (uint32_t)arguments[object].integer;
    else if (catalog_object_names.find(call->context, SQL_REGCLASS, arguments[object].text, &oid,
                                       call->error))
        return OE_INVALID;
    return catalog_table_by_oid(call->context->catalog, oid, table, call->error);
}

static int answer_for_table(struct sql_call *call, const struct sql_value *arguments,
                            const char *const *known, struct sql_value *result) {
    int object = call->arguments_n - 2;
    struct catalog_table *table;
    if (find_table(call, arguments, object, &table)) return OE_INVALID;

    result->is_null = !table;
    return answer(call, arguments, object, (struct rights){known, held_on(table)}, result);
}

static int has_table(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    return answer_for_table(call, arguments, of_tables, result);
}

static int has_any_column(struct sql_call *call, const struct sql_value *arguments,
                          struct sql_value *result) {
    return answer_for_table(call, arguments, of_columns, result);
}

static int has_column(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    int object = call->arguments_n - 3;
    struct catalog_table *table;
    const struct sql_relation *relation = NULL;
    if (find_table(call, arguments, object, &table) ||
        (table && catalog_table_open(call->context->catalog, table, &relation, call->error)))
        return OE_INVALID;

    struct sql_value column = arguments[object + 1];
    bool by_name = is_named(call, object + 1);
    result->is_null = true;
    for (int i = 0; relation && i < relation->columns_n; i++)
        if (by_name ? kstr_is(column.text, relation->columns[i].name) : column.integer == i + 1)
            result->is_null = false;

    if (relation && by_name && result->is_null)
        return sql_fail(call->error, "42703", "column \"%.*s\" of relation \"%s\" does not exist",
                        column.text.len, column.text.s, relation->name);
    return answer(call, arguments, object, (struct rights){of_columns, held_on(table)}, result);
}

/* ---- other objects ---- */

static int has_schema(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    static const char *const known[] = {"USAGE", "CREATE", NULL};
    int object = call->arguments_n - 2;
    struct sql_value schema = arguments[object];
    bool by_name = is_named(call, object);

    result->is_null = true;
    for (int i = 0; result->is_null; i++) {
        const char *name;
        if (catalog_schema_at(call->context->catalog, i, &name, call->error)) return OE_INVALID;
        if (!name) break;
        result->is_null = by_name ? !kstr_is(schema.text, name) : schema.integer != catalog_schema_oid(name);
    }
    if (by_name && result->is_null)
        return sql_fail(call->error, "3F000", "schema \"%.*s\" does not exist", schema.text.len,
                        schema.text.s);
    return answer(call, arguments, object, (struct rights){known, FIRST}, result);
}

static int has_database(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    static const char *const known[] = {"CONNECT", "CREATE", "TEMPORARY", "TEMP", NULL};
    int object = call->arguments_n - 2;
    struct sql_value database = arguments[object];

    if (!is_named(call, object))
        result->is_null = database.integer != CATALOG_DATABASE;
    else if (!kstr_is(database.text, call->context->database))
        return sql_fail(call->error, "3D000", "database \"%.*s\" does not exist", database.text.len,
                        database.text.s);
    return answer(call, arguments, object, (struct rights){known, FIRST}, result);
}

static int has_function(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    static const char *const known[] = {"EXECUTE", NULL};
    int object = call->arguments_n - 2;
    result->is_null = !catalog_procedure_by_oid(call->context->catalog, arguments[object].integer);
    return answer(call, arguments, object, (struct rights){known, FIRST}, result);
}

static int has_role(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    static const char *const known[] = {"USAGE", "MEMBER", NULL};
    int object = call->arguments_n - 2;
    bool is_user;
    if (check_role(call, arguments, object, &is_user)) return OE_INVALID;
    return answer(call, arguments, object, (struct rights){known, is_user ? ~0U : 0}, result);
}

/* clang-format off */
#define FOR_ANY_USER(name, code, ...) \
    {name, {__VA_ARGS__, SQL_TEXT}, SQL_BOOL, code}, \
    {name, {SQL_NAME, __VA_ARGS__, SQL_TEXT}, SQL_BOOL, code}, \
    {name, {SQL_OID, __VA_ARGS__, SQL_TEXT}, SQL_BOOL, code}
/* clang-format on */

static const struct sql_function rows[] = {
    FOR_ANY_USER("has_any_column_privilege", has_any_column, SQL_TEXT),
    FOR_ANY_USER("has_any_column_privilege", has_any_column, SQL_OID),
    FOR_ANY_USER("has_column_privilege", has_column, SQL_TEXT, SQL_TEXT),
    FOR_ANY_USER("has_column_privilege", has_column, SQL_TEXT, SQL_INT2),
    FOR_ANY_USER("has_column_privilege", has_column, SQL_OID, SQL_TEXT),
    FOR_ANY_USER("has_column_privilege", has_column, SQL_OID, SQL_INT2),
    FOR_ANY_USER("has_database_privilege", has_database, SQL_TEXT),
    FOR_ANY_USER("has_database_privilege", has_database, SQL_OID),
    FOR_ANY_USER("has_function_privilege", has_function, SQL_OID),
    FOR_ANY_USER("has_schema_privilege", has_schema, SQL_TEXT),
    FOR_ANY_USER("has_schema_privilege", has_schema, SQL_OID),
    FOR_ANY_USER("has_table_privilege", has_table, SQL_TEXT),
    FOR_ANY_USER("has_table_privilege", has_table, SQL_OID),
    FOR_ANY_USER("pg_has_role", has_role, SQL_NAME),
    FOR_ANY_USER("pg_has_role", has_role, SQL_OID),
};

const struct sql_function_list catalog_privilege_functions = SQL_FUNCTION_LIST(rows);
