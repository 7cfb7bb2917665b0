/* The records of a sink's reporter (config/reporter.h), with the headers that Confluent's has. Each is stored
 * before the offset passes its record, so after a crash it may be there twice. Reports lack the URL, and the
 * connector's secrets are masked in them. Errors are those of data/error.h. One owner, the task's thread. */
#ifndef OTTLA_SERVICES_CONNECT_RUNTIME_REPORTS_H
#define OTTLA_SERVICES_CONNECT_RUNTIME_REPORTS_H

#include "services/connect/config/reporter.h"
#include "services/connect/runtime/side_topic.h"

/* Those of one kind. */
struct connect_reports {
    struct connect_side_topic topic; /* the owner prepares and flushes it */
    bool is_json, has_schema, has_sentences;
    struct arena names;
};

void connect_reports_init(struct connect_reports *reports, struct connect_run *run,
                          enum connect_report_kind kind);
void connect_reports_free(struct connect_reports *reports);

/* Adds the report for one of its records, and may flush. The topic has a name. Borrows the input until the
 * next flush. */
int connect_reports_add(struct connect_reports *reports, const struct connect_input *input,
                        const struct sink_report *report, struct connect_error *error);

#endif
