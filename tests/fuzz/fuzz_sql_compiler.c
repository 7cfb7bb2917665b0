/* Statements of SQL: parsed, and compiled over one table. Input: the text. It needs libpg_query (`make sql`),
 * but not the engine. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/utf8.h"
#include "fuzz.h"
#include "services/sql/continuous/grammar.h"

enum { MEMORY = 32 << 20, SKIPPED = 77 };

static const struct sql_column columns[] = {
    {"id", {SQL_INT8, -1}},         {"amount", {SQL_FLOAT8, -1}},
    {"price", {SQL_NUMERIC, -1}},   {"product", {SQL_TEXT, -1}},
    {"paid", {SQL_BOOL, -1}},       {"tags", {SQL_JSONB, -1}},
    {"_offset", {SQL_INT8, -1}},    {"_timestamp", {SQL_TIMESTAMPTZ, -1}},
    {"_partition", {SQL_INT4, -1}},
};
static const struct sql_relation orders = {16384, "public", "orders", columns,
                                           sizeof columns / sizeof *columns};
static const struct sql_relation latest = {16385, "latest", "orders", columns,
                                           sizeof columns / sizeof *columns};

static int find_relation(const struct sql_context *context, const char *schema, const char *name,
                         const struct sql_relation **out, struct sql_error *error) {
    *out = schema && !strcmp(schema, latest.schema) ? &latest : &orders;
    return strcmp(name, orders.name) != 0 ? sql_fail(error, "42P01", "no such table") : 0;
}

static int find_object(const struct sql_context *context, uint32_t type, struct kstr name, uint32_t *oid,
                       struct sql_error *error) {
    *oid = orders.oid;
    return 0;
}

static const char *name_object(const struct sql_context *context, uint32_t type, uint32_t oid) {
    return NULL;
}

static bool is_utf8(const char *text) {
    for (size_t i = 0, len = strlen(text), n; i < len; i += n) {
        n = (uint8_t)text[i] < 0x80 ? 1 : utf8_sequence((const unsigned char *)text + i, len - i);
        if (!n) return false;
    }
    return true;
}

static void check_error(const struct sql_error *error, const char *text) {
    ASSERT(strlen(error->state) == 5 && error->message[0]);
    ASSERT(error->location >= -1 && error->location <= (int32_t)strlen(text));
}

/* The corpus spells its names and literals with "zz", which is in no word of ours. */
static void check_plan(const struct sql_plan *plan) {
    ASSERT(!strstr(plan->text, "zz"));

    int depth = 0;
    bool is_quoted = false;
    for (const char *at = plan->text; *at; at++) {
        if (*at == '\'') is_quoted = !is_quoted;
        if (is_quoted) continue;

        depth += (*at == '(') - (*at == ')');
        ASSERT(depth >= 0 && *at != ';');
        if (*at == '$') ASSERT(strtol(at + 1, NULL, 10) <= plan->parameters_n + plan->constants_n);
    }
    ASSERT(depth == 0 && !is_quoted);

    for (int i = 0; i < plan->columns_n; i++) ASSERT(sql_type_by_oid(plan->columns[i].type.oid));
    for (int i = 0; i < plan->calls_n; i++) ASSERT(plan->calls[i].function->code);
}

static void compile_all(const char *text, struct arena *arena) {
    static const struct sql_object_names names = {find_object, name_object};
    struct sql_context context = {.user = "ottla", .database = "ottla", .names = &names};
    struct sql_environment environment = {&context, find_relation};
    struct sql_compilation compilation = {&environment, .takes_parameters = true, .arena = arena};

    struct sql_statement *statements;
    struct sql_error error;
    int n = 0;
    if (sql_parse_extended(text, arena, &statements, &n, &error)) {
        check_error(&error, text);
        if (strcmp(error.state, "58P01") != 0) return;
        fprintf(stderr, "%s\n", error.message);
        exit(SKIPPED);
    }

    for (int i = 0; i < n; i++) {
        struct sql_plan plan;
        static const struct sql_streaming step = {0, 1};
        const struct jvalue *select = statements[i].node;
        compilation.streaming = strcmp(statements[i].kind, "SubscribeStmt") ? NULL : &step;
        if (compilation.streaming)
            select = jvalue_get(jvalue_get(select, "query"), "SelectStmt");
        else if (strcmp(statements[i].kind, "SelectStmt") != 0)
            continue;

        if (sql_compile(&compilation, select, &plan, &error))
            check_error(&error, text);
        else
            check_plan(&plan);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct arena arena;
    arena_init(&arena, MEMORY);

    const char *text = arena_strndup(&arena, size ? (const char *)data : "", size);
    if (text && is_utf8(text)) compile_all(text, &arena);
    arena_free(&arena);
    return 0;
}
