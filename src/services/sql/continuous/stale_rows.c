#include "services/sql/continuous/stale_rows.h"

#include "client/admin/configs.h"

static bool is_compacted(const struct sql_stream *stream, const char *topic) {
    struct pooled_client *pooled = pooled_client_take(&sql_tables_cluster(stream->query.tables)->pool);

    /* The query does not need this right, so a denial is nothing to log. */
    client_set_probing(pooled->admin.client, true);
    bool compacts = config_is_compacted(&pooled->admin, topic);
    client_set_probing(pooled->admin.client, false);

    pooled_client_return(pooled);
    return compacts;
}

static bool check_recomputed(const struct sql_plan *plan, bool writes_key, struct sql_error *warning) {
    if (!writes_key) {
        sql_fail(warning, "01000", "a recomputed window writes its rows again, and they have no _key");
        sql_add_hint(warning, "Build _key from the GROUP BY columns, and read the target's table in latest.");
    } else if (plan->filters_windows) {
        sql_fail(
            warning, "01000",
            "if a recomputed row no longer satisfies the query's condition, the target keeps its earlier "
            "version");
        sql_add_hint(warning, "Leave the condition out, and apply it when you read the target.");
    }
    return !writes_key || plan->filters_windows;
}

bool sql_may_leave_stale_rows(const struct sql_stream *stream, const struct sql_sink *sink,
                              struct sql_error *warning) {
    const struct sql_plan *plan = &stream->first.plan;
    bool writes_key = sql_sink_writes_key(sink, plan);
    if (stream->has_windows) return stream->query.recompute_us && check_recomputed(plan, writes_key, warning);

    /* In a topic that is not compacted, a key's records are events, and to filter them is the usual job. */
    if (!writes_key || !plan->filters_records) return false;
    if (!is_compacted(stream, stream->topic->name) && !is_compacted(stream, sink->relation->name))
        return false;

    sql_fail(warning, "01000",
             "if an update fails the query's WHERE, the target keeps the key's earlier row");
    sql_add_hint(warning,
                 "If keys get updates, leave the condition out, and apply it when you read the target.");
    return true;
}
