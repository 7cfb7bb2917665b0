#include "services/sql/session/copy.h"

#include <strings.h>

#include "services/sql/session/select.h"
#include "services/sql/session/statements.h"
#include "services/sql/session/tree.h"

/* ---- options; their errors have PostgreSQL 15's SQLSTATEs, also where 0A000 is an odd one ---- */

enum option {
    FORMAT,
    FREEZE,
    DELIMITER,
    NULL_TEXT,
    HEADER,
    QUOTE,
    ESCAPE,
    FORCE_QUOTE,
    FORCE_NOT_NULL,
    FORCE_NULL,
    ENCODING,
    OPTIONS_N
};

static const char *const option_names[OPTIONS_N] = {
    "format", "freeze",      "delimiter",      "null",       "header",  "quote",
    "escape", "force_quote", "force_not_null", "force_null", "encoding"};

/* The members of each DefElem; NULL: it is not given. */
struct options {
    const struct jvalue *given[OPTIONS_N];
    bool is_from;
};

static int collect_options(const struct jvalue *list, struct options *options, struct sql_error *error) {
    for (uint32_t i = 0; i < jvalue_count(list); i++) {
        const struct jvalue *option = jvalue_get(jvalue_item(list, i), "DefElem");
        const char *name = node_text(option, "defname");

        int which = 0;
        while (which < OPTIONS_N && strcmp(option_names[which], name)) which++;
        if (which == OPTIONS_N)
            return sql_fail_at(error, tree_location(option), "42601", "option \"%s\" not recognized", name);
        if (options->given[which])
            return sql_fail_at(error, tree_location(option), "42601", "conflicting or redundant options");
        options->given[which] = option;
    }
    return 0;
}

/* *text stays as it is if the option is not given. */
static int read_text(const struct options *options, enum option which, const char **text,
                     struct sql_error *error) {
    if (!options->given[which]) return 0;

    const char *given = sql_tree_option_text(options->given[which]);
    if (!given) return sql_fail(error, "42601", "%s requires a parameter", option_names[which]);
    *text = given;
    return 0;
}

static int read_character(const struct options *options, enum option which, char *out,
                          struct sql_error *error) {
    const char *text = NULL;
    if (read_text(options, which, &text, error)) return OE_INVALID;
    if (!text) return 0;

    if (strlen(text) != 1)
        return sql_fail(error, "0A000", "COPY %s must be a single one-byte character", option_names[which]);
    *out = *text;
    return 0;
}

static int read_format(struct sql_copy *copy, const struct options *options, struct sql_error *error) {
    const char *format = "text", *encoding = "UTF8";
    if (read_text(options, FORMAT, &format, error) || read_text(options, ENCODING, &encoding, error))
        return OE_INVALID;

    copy->is_csv = !strcmp(format, "csv");
    copy->format = strcmp(format, "binary") ? SQL_FORMAT_TEXT : SQL_FORMAT_BINARY;
    if (!copy->is_csv && copy->format == SQL_FORMAT_TEXT && strcmp(format, "text"))
        return sql_fail_at(error, tree_location(options->given[FORMAT]), "22023",
                           "COPY format \"%s\" not recognized", format);

    if (strcasecmp(encoding, "UTF8") && strcasecmp(encoding, "UTF-8") && strcasecmp(encoding, "UNICODE"))
        return sql_fail(error, "0A000", "COPY supports only the encoding UTF8");
    bool freezes; /* records need no vacuum */
    return options->given[FREEZE] ? sql_tree_option_flag(options->given[FREEZE], &freezes, error) : 0;
}

static int read_header(struct sql_copy *copy, const struct options *options, struct sql_error *error) {
    const struct jvalue *option = options->given[HEADER];
    if (!option) return 0;

    const char *text = sql_tree_option_text(option);
    if (text && !strcasecmp(text, "match")) {
        copy->header = SQL_COPY_HEADER_MATCH;
        return options->is_from ? 0
                                : sql_fail(error, "0A000", "cannot use \"%s\" with HEADER in COPY TO", text);
    }

    bool has_header = false;
    if (sql_tree_option_flag(option, &has_header, error)) return OE_INVALID;
    copy->header = has_header ? SQL_COPY_HEADER : SQL_COPY_NO_HEADER;
    return 0;
}

static int check_combination(const struct sql_copy *copy, const struct options *options,
                             struct sql_error *error) {
    if (copy->format == SQL_FORMAT_BINARY) {
        if (options->given[DELIMITER])
            return sql_fail(error, "42601", "cannot specify DELIMITER in BINARY mode");
        if (options->given[NULL_TEXT]) return sql_fail(error, "42601", "cannot specify NULL in BINARY mode");
        if (copy->header) return sql_fail(error, "0A000", "cannot specify HEADER in BINARY mode");
    }

    for (int which = QUOTE; which <= FORCE_NULL; which++) {
        if (!options->given[which]) continue;

        if (!copy->is_csv)
            return sql_fail(error, "0A000", "COPY %s available only in CSV mode", option_names[which]);
        if (which >= FORCE_QUOTE && options->is_from == (which == FORCE_QUOTE))
            return sql_fail(error, "0A000", "COPY %s only available using COPY %s", option_names[which],
                            options->is_from ? "TO" : "FROM");
    }
    return 0;
}

static int read_characters(struct sql_copy *copy, const struct options *options, struct sql_error *error) {
    const char *null = copy->is_csv ? "" : "\\N";
    copy->delimiter = copy->is_csv ? ',' : '\t';
    copy->quote = '"';
    if (read_text(options, NULL_TEXT, &null, error) ||
        read_character(options, DELIMITER, &copy->delimiter, error) ||
        read_character(options, QUOTE, &copy->quote, error))
        return OE_INVALID;
    copy->null = kstr_of(null);
    copy->escape = copy->quote;
    if (read_character(options, ESCAPE, &copy->escape, error)) return OE_INVALID;

    if (strchr("\r\n", copy->delimiter))
        return sql_fail(error, "22023", "COPY delimiter cannot be newline or carriage return");
    if (strpbrk(null, "\r\n"))
        return sql_fail(error, "22023", "COPY null representation cannot use newline or carriage return");
    if (!copy->is_csv && strchr("\\.abcdefghijklmnopqrstuvwxyz0123456789", copy->delimiter))
        return sql_fail(error, "22023", "COPY delimiter cannot be \"%c\"", copy->delimiter);
    if (copy->is_csv && copy->delimiter == copy->quote)
        return sql_fail(error, "22023", "COPY delimiter and quote must be different");
    if (strchr(null, copy->delimiter))
        return sql_fail(error, "0A000", "COPY delimiter must not appear in the NULL specification");
    if (copy->is_csv && strchr(null, copy->quote))
        return sql_fail(error, "0A000", "CSV quote character must not appear in the NULL specification");
    return 0;
}

/* relation: NULL for a query. */
static int fail_forced_column(const struct sql_relation *relation, const char *name,
                              struct sql_error *error) {
    for (int i = 0; relation && i < relation->columns_n; i++)
        if (!strcmp(relation->columns[i].name, name))
            return sql_fail(error, "42P10", "column \"%s\" not referenced by COPY", name);
    return sql_fail(error, "42703", "column \"%s\" does not exist", name);
}

static int force_columns(struct sql_copy *copy, const struct jvalue *option, enum sql_copy_force force,
                         const struct sql_relation *relation, struct sql_error *error) {
    if (!option) return 0;

    const struct jvalue *argument = jvalue_get(option, "arg"), *names = node_items(argument);
    if (force == SQL_FORCE_QUOTE && jvalue_get(argument, "A_Star")) {
        memset(copy->forced, SQL_FORCE_QUOTE, (size_t)copy->columns_n);
        return 0;
    }
    if (!names)
        return sql_fail_at(error, tree_location(option), "22023",
                           "argument to option \"%s\" must be a list of column names",
                           node_text(option, "defname"));

    for (uint32_t i = 0; i < jvalue_count(names); i++) {
        const char *name = sql_tree_string(jvalue_item(names, i));
        int column = 0;
        while (column < copy->columns_n && strcmp(copy->columns[column].name, name)) column++;

        if (column == copy->columns_n) return fail_forced_column(relation, name, error);
        if (copy->forced[column] & force)
            return sql_fail(error, "42701", "column \"%s\" specified more than once", name);
        copy->forced[column] |= (uint8_t)force;
    }
    return 0;
}

static int read_options(struct sql_copy *copy, const struct sql_relation *relation, struct sql_error *error) {
    const struct jvalue *node = copy->portal->statement.node;
    struct options options = {.is_from = node_flag(node, "is_from")};
    if (collect_options(jvalue_get(node, "options"), &options, error) || read_format(copy, &options, error) ||
        read_header(copy, &options, error) || check_combination(copy, &options, error) ||
        read_characters(copy, &options, error))
        return OE_INVALID;

    copy->forced = arena_calloc(&copy->portal->arena, (size_t)copy->columns_n + 1, 1);
    if (!copy->forced) return sql_fail_memory(error);
    if (force_columns(copy, options.given[FORCE_QUOTE], SQL_FORCE_QUOTE, relation, error) ||
        force_columns(copy, options.given[FORCE_NOT_NULL], SQL_FORCE_NOT_NULL, relation, error))
        return OE_INVALID;
    return force_columns(copy, options.given[FORCE_NULL], SQL_FORCE_NULL, relation, error);
}

/* ---- the statement ---- */

/* The node of SELECT columns FROM table. NULL: the arena is full. */
static const struct jvalue *select_columns(const struct jvalue *table, const struct sql_target *target,
                                           struct arena *arena) {
    struct jvalue *columns = arena_calloc(arena, (size_t)target->n, sizeof *columns);
    if (!columns) return NULL;

    for (int i = 0; i < target->n; i++) {
        struct jvalue name = jvalue_string(target->columns[i].name);
        const struct jvalue *field =
            sql_tree_with(NULL, "String", sql_tree_with(NULL, "sval", &name, arena), arena);
        const struct jvalue *members = sql_tree_with(NULL, "fields", sql_tree_array(field, 1, arena), arena);
        const struct jvalue *column = sql_tree_with(NULL, "ColumnRef", members, arena);
        if (!column) return NULL;
        columns[i] = *column;
    }

    const struct jvalue *select = sql_tree_select(columns, (uint32_t)target->n, arena);
    const struct jvalue *from = sql_tree_array(sql_tree_with(NULL, "RangeVar", table, arena), 1, arena);
    if (!select) return NULL;
    return sql_tree_with(NULL, "SelectStmt", sql_tree_with(select, "fromClause", from, arena), arena);
}

static int copy_to(struct sql_copy *copy, const struct sql_target *target, struct sql_error *error) {
    struct sql_portal *portal = copy->portal;
    const struct jvalue *node = portal->statement.node, *query = jvalue_get(node, "query");
    if (target->relation) query = select_columns(jvalue_get(node, "relation"), target, &portal->arena);

    portal->parameters = (struct sql_parameters){0};
    if (sql_portal_analyze_inner(portal, query, error)) return OE_INVALID;
    const struct sql_description *rows = &portal->inner->rows;
    if (rows->columns_n < 0) return sql_fail(error, "0A000", "COPY query must have a RETURNING clause");

    struct sql_column *columns = arena_calloc(&portal->arena, (size_t)rows->columns_n + 1, sizeof *columns);
    if (!columns) return sql_fail_memory(error);
    for (int i = 0; i < rows->columns_n; i++)
        columns[i] = (struct sql_column){rows->columns[i].name, rows->columns[i].type};
    copy->columns = columns;
    copy->columns_n = rows->columns_n;

    if (read_options(copy, target->relation, error) || sql_portal_start(portal->inner, error))
        return OE_INVALID;
    return sql_copy_to_client(copy, error);
}

static int copy_from(struct sql_copy *copy, struct sql_target *target, struct sql_error *error) {
    copy->columns = target->columns;
    copy->columns_n = target->n;

    if (sql_target_begin_writing(copy->portal, target, "COPY FROM", error) ||
        read_options(copy, target->relation, error))
        return OE_INVALID;
    return sql_copy_from_client(copy, target, error);
}

static int run_copy(struct sql_portal *portal, struct sql_error *error) {
    const struct jvalue *node = portal->statement.node;
    if (jvalue_get(node, "filename") || node_flag(node, "is_program")) {
        sql_fail(error, "42501", "permission denied to COPY to or from a file or program of the server");
        return sql_add_hint(error, "Use STDIN or STDOUT. psql's \\copy does that for a file of the client.");
    }
    if (jvalue_get(node, "whereClause"))
        return sql_fail(error, "0A000", "COPY FROM with WHERE is not supported");

    bool is_from = node_flag(node, "is_from");
    struct sql_target target = {0};
    int searches = 0;
    while (jvalue_get(node, "relation") &&
           sql_target_find(portal, jvalue_get(node, "attlist"), is_from, &target, error))
        if (!sql_select_search_fields(portal, &searches, error)) return OE_INVALID;

    struct sql_copy copy = {.portal = portal};
    int rc = is_from ? copy_from(&copy, &target, error) : copy_to(&copy, &target, error);
    return rc ? rc : sql_portal_set_count(portal, "COPY", copy.rows, error);
}

const struct sql_statement_kind sql_copy_kind = {"COPY", .run = run_copy};
