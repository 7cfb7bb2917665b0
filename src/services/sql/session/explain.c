/* EXPLAIN shows what a statement would read. With ANALYZE it also runs it. */
#include <inttypes.h>

#include "base/io/clock.h"
#include "base/json/json.h"
#include "services/sql/session/prepared.h"
#include "services/sql/session/select.h"
#include "services/sql/session/statements.h"
#include "services/sql/session/tree.h"

enum { EXPLANATION_MAX = 16 << 20 }; /* bytes */

struct explain {
    bool analyzes, is_verbose, is_json;
};

static int read_option(struct explain *explain, const struct jvalue *option, struct sql_error *error) {
    static const char *const without_effect[] = {"costs", "buffers", "wal", "settings", "timing", "summary"};
    const char *name = node_text(option, "defname");

    if (!strcmp(name, "analyze")) return sql_tree_option_flag(option, &explain->analyzes, error);
    if (!strcmp(name, "verbose")) return sql_tree_option_flag(option, &explain->is_verbose, error);
    if (!strcmp(name, "format")) {
        struct kstr format = kstr_of(sql_tree_option_text(option));
        explain->is_json = kstr_is(format, "json");
        if (explain->is_json || kstr_is(format, "text")) return 0;
        return sql_fail_at(error, tree_location(option), "0A000",
                           "EXPLAIN supports only the formats TEXT and JSON");
    }

    bool unused;
    for (size_t i = 0; i < sizeof without_effect / sizeof *without_effect; i++)
        if (!strcmp(name, without_effect[i])) return sql_tree_option_flag(option, &unused, error);
    return sql_fail_at(error, tree_location(option), "42601", "unrecognized EXPLAIN option \"%s\"", name);
}

static int analyze_explain(struct sql_portal *portal, struct sql_error *error) {
    static const struct sql_result_column json_column = {.name = "QUERY PLAN", .type = {SQL_JSON, -1}};
    const struct jvalue *node = portal->statement.node, *options = jvalue_get(node, "options");
    if (jvalue_get(jvalue_get(node, "query"), "DeclareCursorStmt"))
        return sql_fail(error, "0A000", "EXPLAIN DECLARE is not supported: explain the cursor's query");
    if (sql_portal_analyze_inner(portal, jvalue_get(node, "query"), error)) return OE_INVALID;

    struct explain *explain = portal->own = arena_calloc(&portal->arena, 1, sizeof *explain);
    if (!explain) return sql_fail_memory(error);
    for (uint32_t i = 0; i < jvalue_count(options); i++)
        if (read_option(explain, jvalue_get(jvalue_item(options, i), "DefElem"), error)) return OE_INVALID;
    if (explain->analyzes && portal->inner->kind->explain)
        return sql_fail(error, "0A000", "EXPLAIN ANALYZE of a streaming query is not supported");
    if (!explain->is_json) return sql_portal_set_text_columns(portal, &json_column.name, 1, error);

    portal->rows = (struct sql_description){&json_column, NULL, 1};
    return 0;
}

static int describe_plan(struct sql_portal *explained, bool is_verbose, struct strbuf *out,
                         struct sql_error *error) {
    struct sql_select *select = explained->select;
    if (explained->kind->explain) return explained->kind->explain(explained, out, error);
    if (explained->kind == &sql_insert_kind)
        strbuf_addf(out, "Insert on %s\n",
                    node_text(jvalue_get(explained->statement.node, "relation"), "relname"));

    size_t before = out->len;
    if (select->plan.scans_n) {
        const struct sql_execution *execution = sql_select_enter_engine(select, error);
        if (!execution || sql_engine_explain(explained->session->engine, execution, out, error))
            return OE_INVALID;
    }
    if (out->len == before) strbuf_adds(out, "Result: no table is read\n");

    if (is_verbose && select->plan.text) strbuf_addf(out, "Engine: %s\n", select->plan.text);
    return 0;
}

static int measure_run(struct sql_portal *explained, struct strbuf *out, struct sql_error *error) {
    int64_t began_ns = clock_mono_ns();
    const struct sql_value *row;
    if (sql_portal_start(explained, error) || sql_portal_seek(explained, INT64_MAX, &row, error))
        return OE_INVALID;

    if (explained->rows.columns_n >= 0) strbuf_addf(out, "Rows: %" PRId64 "\n", explained->produced);
    strbuf_addf(out, "Execution Time: %.3f ms\n", (double)(clock_mono_ns() - began_ns) / 1e6);
    return 0;
}

static int add_lines(struct sql_portal *portal, const struct strbuf *text, struct sql_error *error) {
    if (!strbuf_ok(text)) return sql_fail_memory(error);

    for (const char *line = strbuf_str(text); *line;) {
        size_t len = strcspn(line, "\n");
        if (sql_portal_add_row(portal, &(struct sql_value){.text = {line, (int32_t)len}}, error))
            return OE_INVALID;
        line += len + (line[len] != 0);
    }
    return 0;
}

/* The same lines, as the one node of a plan in PostgreSQL's form. */
static int add_json(struct sql_portal *portal, const struct strbuf *text, struct sql_error *error) {
    struct strbuf json;
    strbuf_init(&json, EXPLANATION_MAX);
    strbuf_adds(&json, "[{\"Plan\": {\"Node Type\": \"Custom Scan\", \"Details\": [");
    for (const char *line = strbuf_str(text); *line;) {
        size_t len = strcspn(line, "\n");
        json_quote(&json, line, len, ESCAPES_DEFAULT);
        line += len + (line[len] != 0);
        if (*line) strbuf_adds(&json, ", ");
    }
    strbuf_adds(&json, "]}}]");

    int rc = strbuf_ok(text) ? add_lines(portal, &json, error) : sql_fail_memory(error);
    strbuf_free(&json);
    return rc;
}

static int run_explain(struct sql_portal *portal, struct sql_error *error) {
    const struct explain *explain = portal->own;
    struct sql_portal *explained = portal->inner;
    explained->parameters.values = portal->parameters.values;
    if (explained->kind == &sql_execute_kind) {
        if (sql_prepared_pass_arguments(explained, error)) return OE_INVALID;
        explained = explained->inner;
    }

    struct strbuf text;
    strbuf_init(&text, EXPLANATION_MAX);
    int rc = describe_plan(explained, explain->is_verbose, &text, error);
    if (!rc && explain->analyzes) rc = measure_run(explained, &text, error);
    if (!rc) rc = explain->is_json ? add_json(portal, &text, error) : add_lines(portal, &text, error);
    strbuf_free(&text);
    return rc;
}

const struct sql_statement_kind sql_explain_kind = {"EXPLAIN", analyze_explain, .run = run_explain,
                                                    .can_repeat = true};
