/* What a query would read.
 *
 * Planning gives each scan its bounds, but DuckDB names the columns only when a scan begins. So the query is
 * run over scans without rows until all have begun. Other work may come first, such as a long series; that is
 * cut short, and a scan that has not begun is then shown with all its columns. */
#include "base/io/clock.h"
#include "services/sql/engine/internal.h"

enum { MAX_WAIT_MS = 200, LINES_MAX = 1024 * 1024 };

static bool have_all_begun(struct sql_query *query) {
    bool have_begun = true;
    mutex_lock(&query->lock);
    for (const struct scan_site *site = query->sites; site; site = site->next)
        if (!site->has_begun) have_begun = false;
    mutex_unlock(&query->lock);
    return have_begun;
}

/* Leaves the sites that are in DuckDB's final plan, the oldest first. */
static void keep_planned_sites(struct sql_query *query) {
    struct scan_site *kept = NULL;
    mutex_lock(&query->lock);
    for (struct scan_site *site = query->sites, *next; site; site = next) {
        next = site->next;
        if (site->is_dropped && !site->has_begun) continue;
        site->next = kept;
        kept = site;
    }
    query->sites = kept;
    mutex_unlock(&query->lock);
}

/* An error here may come from the missing rows, and says nothing about the query. */
static void begin_scans(struct sql_query *query) {
    struct sql_error ignored;
    bool has_ended = false;
    query->deadline_ms = clock_mono_ms() + MAX_WAIT_MS;
    while (!has_ended && !have_all_begun(query) && clock_mono_ms() < query->deadline_ms)
        query_step(query, &has_ended, &ignored);

    duck.connection_interrupt(query->connection, NULL);
    duck.result_destroy(&query->result);
}

static int explain_site(struct scan_site *site, struct strbuf *out, struct sql_error *error) {
    const struct sql_relation *relation = site->query->execution.plan->scans[site->number].relation;
    if (!site->has_begun) {
        for (int i = 0; i < relation->columns_n; i++) site->columns[i] = i;
        site->columns_n = relation->columns_n;
    }

    strbuf_addf(out, "Scan on %s.%s\n", relation->schema, relation->name);
    if (!relation->source->explain) return 0;

    struct sql_scan_request request = scan_site_request(site);
    struct sql_scan *scan;
    if (relation->source->open(relation, &request, &scan, error)) return OE_INVALID;

    struct strbuf lines;
    strbuf_init(&lines, LINES_MAX);
    relation->source->explain(scan, &lines);
    relation->source->close(scan);

    for (const char *line = strbuf_str(&lines); *line;) {
        size_t length = strcspn(line, "\n");
        strbuf_addf(out, "  %.*s\n", (int)length, line);
        line += length + (line[length] != 0);
    }
    strbuf_free(&lines);
    return 0;
}

int sql_engine_explain(struct sql_engine *engine, const struct sql_execution *execution, struct strbuf *out,
                       struct sql_error *error) {
    struct sql_query *query;
    int err = query_create(engine, execution, &query, error);
    query->is_explained = true;
    if (!err) err = query_start(query, execution->plan->text, error);

    if (!err) {
        keep_planned_sites(query);
        begin_scans(query);
        if (query_is_cancelled(query)) err = failure_cancelled(error);
        if (!query->sites) strbuf_adds(out, "No table is read\n");
    }
    for (struct scan_site *site = query->sites; !err && site; site = site->next)
        err = explain_site(site, out, error);

    sql_query_end(query);
    return !err && !strbuf_ok(out) ? sql_fail_memory(error) : err;
}
