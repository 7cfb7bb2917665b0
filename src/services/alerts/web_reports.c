#include "services/alerts/web_reports.h"

#include "services/alerts/book.h"

enum { RECEIVERS = SERVICES, RECENT_MS = 4 * WEB_REPORT_MS };

static const char *name_of(int index) { return index == RECEIVERS ? "receivers" : web_service_names[index]; }

/* Its count is 0 if there is nothing to report. */
static struct web_report own_report(const struct web_figures *own, int index, int64_t mono_ms,
                                    int64_t wall_ms) {
    if (index == RECEIVERS) return (struct web_report){.count = own->failing_receivers, .at_ms = wall_ms};

    struct error_burst burst = service_figures_burst(&own->services[index], mono_ms);
    if (burst.code) burst = (struct error_burst){0}; /* a report holds only server errors */
    if (burst.lasted_ms < BURST_LEAST_MS || burst.ago_ms > RECENT_MS) return (struct web_report){0};
    return (struct web_report){burst.errors, burst.lasted_ms, wall_ms - burst.ago_ms};
}

int web_reports_write(const struct web_figures *own, int64_t mono_ms, int64_t wall_ms, struct arena *arena,
                      struct state_record *records) {
    int n = 0;

    /* A console fails before the eyes of its user, and may run on anybody's laptop. */
    for (int i = SERVICE_CONSOLE + 1; i < WEB_REPORTS; i++) {
        struct web_report report = own_report(own, i, mono_ms, wall_ms);
        if (!report.count) continue;

        struct json j;
        json_init(&j);
        json_open(&j, '{');
        json_int(&j, "count", report.count);
        json_int(&j, "lasted", report.lasted_ms);
        json_int(&j, "at", report.at_ms);
        json_close(&j, '}');

        records[n] = json_record(arena, arena_printf(arena, "web/%s", name_of(i)), &j);
        if (records[n].key) n++;
    }
    return n;
}

static struct web_report read_report(const struct state_record *record) {
    struct arena arena;
    arena_init(&arena, RECORD_TREE_MAX);
    const struct jvalue *object = json_of_record(&arena, record);

    struct web_report report;
    bool is_valid = jvalue_integer(jvalue_get(object, "count"), 0, INT32_MAX, &report.count) &&
                    jvalue_integer(jvalue_get(object, "lasted"), 0, TIME_MOST_MS, &report.lasted_ms) &&
                    jvalue_integer(jvalue_get(object, "at"), 0, TIME_MOST_MS, &report.at_ms);
    arena_free(&arena);
    return is_valid ? report : (struct web_report){0};
}

void web_reports_apply(struct web_reports *reports, const struct state_record *record) {
    const char *name = key_after(record->key, "web/");
    for (int i = 0; name && i < WEB_REPORTS; i++)
        if (!strcmp(name, name_of(i))) reports->at[i] = read_report(record);
}

struct seen_web web_reports_see(const struct web_reports *reports, int64_t wall_ms) {
    struct seen_web web = {.is_known = true};

    for (int i = 0; i < WEB_REPORTS; i++) {
        const struct web_report *report = &reports->at[i];
        int64_t ago_ms = wall_ms - report->at_ms;
        if (ago_ms < -RECENT_MS) continue; /* a wrong clock must not keep an alert firing */

        if (i != RECEIVERS)
            web.bursts[i] = (struct error_burst){report->count, report->lasted_ms, ago_ms};
        else if (ago_ms < RECENT_MS)
            web.failing_receivers = (int32_t)report->count;
    }
    return web;
}
