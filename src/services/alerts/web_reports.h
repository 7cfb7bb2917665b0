/* What separate web processes report about their own failures. A node reports on the web process that it has
 * started, but no node knows a separate `ottla web`. So that one writes to the alerts' topic while it fails:
 *
 *   web/SERVICE    {"count", "lasted", "at"}: a burst of server errors
 *   web/receivers  the same, for the receivers that do not take its alerts
 *
 * All processes share these keys, and a report counts only while it is recent, so nothing needs deleting.
 * Pure. One owner. */
#ifndef OTTLA_SERVICES_ALERTS_WEB_REPORTS_H
#define OTTLA_SERVICES_ALERTS_WEB_REPORTS_H

#include "client/state/log.h"
#include "services/health/survey/seen.h"

enum {
    WEB_REPORTS = SERVICES + 1, /* the last one is about receivers */
    WEB_REPORT_MS = 5000,       /* between two reports of a process */
    BURST_LEAST_MS = 10000,     /* a shorter one may be due to an election */
};

struct web_reports {
    struct web_report {
        int64_t count, lasted_ms;
        int64_t at_ms; /* since 1970 */
    } at[WEB_REPORTS];
};

/* Fills at most WEB_REPORTS records, in the arena, with what fails in this process now. Returns how many. */
int web_reports_write(const struct web_figures *own, int64_t mono_ms, int64_t wall_ms, struct arena *arena,
                      struct state_record *records);
/* Takes a report, and skips other records. */
void web_reports_apply(struct web_reports *reports, const struct state_record *record);
struct seen_web web_reports_see(const struct web_reports *reports, int64_t wall_ms);

#endif
