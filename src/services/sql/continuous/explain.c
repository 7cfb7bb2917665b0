/* What EXPLAIN says of a streaming query. */
#include "services/sql/continuous/stream.h"

static void explain_duration(const struct sql_stream *stream, const char *label, int64_t us,
                             struct strbuf *out) {
    strbuf_addf(out, "\n  %s: ", label);
    sql_value_write(SQL_INTERVAL, SQL_FORMAT_TEXT, &(struct sql_value){.interval.us = us},
                    &stream->query.context, out);
}

static void explain_windows(const struct sql_stream *stream, struct strbuf *out) {
    const struct sql_windows *windows = &stream->windows;
    strbuf_adds(out, windows->slide_us ? "  Hopping windows: " : "  Tumbling windows: ");
    sql_windows_describe(windows, out);

    explain_duration(stream, "Grace period", stream->query.grace_us, out);
    if (stream->query.recompute_us)
        explain_duration(stream, "A late record has its windows read again for", stream->query.recompute_us,
                         out);
    strbuf_adds(out,
                "\n  A step notes the times of the new records, and reads those of the windows that close\n");

    int64_t times = windows->slide_us ? (windows->size_us - 1) / windows->slide_us + 1 : 1;
    if (times > 1) strbuf_addf(out, "  Each record is decoded up to %lld times\n", (long long)times);
}

static int count_used(const struct sql_plan_scan *scan, int columns_n) {
    int n = 0;
    for (int i = 0; i < columns_n; i++) n += scan->is_used[i];
    return n;
}

void sql_stream_explain(const struct sql_stream *stream, struct strbuf *out) {
    const struct sql_plan *plan = &stream->first.plan;
    int fields_n = sql_step_table(&stream->first, plan->stream_scan)->layout->fields_n;
    strbuf_addf(out, "Stream on public.%s\n  Partitions: %d\n", stream->topic->name,
                stream->topic->partitions_n);
    if (stream->has_windows)
        explain_windows(stream, out);
    else
        strbuf_addf(out, "  A step reads the new records, up to about %d offsets or %d MB\n",
                    SQL_STEP_OFFSETS, SQL_STEP_BYTES >> 20);
    strbuf_addf(out, "  Fields decoded: %d of %d\n", count_used(&plan->scans[plan->stream_scan], fields_n),
                fields_n);

    for (int i = 0; i < plan->scans_n; i++) {
        const struct sql_relation *relation = plan->scans[i].relation;
        if (i == plan->stream_scan) continue;

        strbuf_addf(out, "Lookup in latest.%s\n", relation->name);
        strbuf_addf(out, "  Loaded once from %lld offsets; a step reads only its new records\n",
                    (long long)relation->estimated_rows);
        strbuf_addf(out, "  Columns in memory: %d of %d\n", count_used(&plan->scans[i], relation->columns_n),
                    relation->columns_n);
    }
}
