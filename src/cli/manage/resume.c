/* ottla cluster resume: the options and the output. The work is in client/service_copy/resume.h. */
#include "client/service_copy/resume.h"

#include <stdio.h>

#include "base/mem.h"
#include "cli/admin.h"
#include "cli/client_config.h"
#include "cli/manage/cluster.h"
#include "cli/output.h"
#include "cli/terminal.h"

struct report {
    bool is_dry_run;
    struct listing listing;
    int blocked;
};

static void print_warning(void *unused, const char *sentence) {
    fprint_escaped(stderr, "ottla: warning: %s\n", sentence);
}

static void add_row(void *context, const struct service_copy *service, enum resume_outcome outcome,
                    const char *reason) {
    struct report *report = context;
    const char *result = report->is_dry_run ? "would resume" : "resumed";
    if (outcome == RESUME_STAYS_PAUSED)
        result = service->state == SERVICE_STOPPED ? "stays stopped" : "stays paused";
    if (outcome == RESUME_BLOCKED) result = "blocked";
    report->blocked += outcome == RESUME_BLOCKED;

    listing_begin_row(&report->listing);
    listing_text(&report->listing, "kind", service_kind_name(service->kind));
    listing_text(&report->listing, "name", service->name);
    listing_text(&report->listing, "result", result);
    json_text(&report->listing.json, "reason", reason);
    table_add(&report->listing.table, "%s", reason ? reason : "");
}

/* A separate `ottla web` has settings that no broker knows. They are given as that process has them. */
static void take_web_settings(const struct cli *c, struct service_cluster *cluster,
                              struct resume_options *options) {
    static const char *const keys[CONNECT_TOPICS] = {"ottla.connect.config.storage.topic",
                                                     "ottla.connect.offset.storage.topic",
                                                     "ottla.connect.status.storage.topic"};
    for (int i = 0; i < CONNECT_TOPICS; i++)
        cluster->given_topics[i] = client_config_get(c->client_config, keys[i]);
    options->renewer = client_config_get(c->client_config, "ottla.sql.continuous.username");
}

int cluster_resume(struct cli *c, struct admin *admin) {
    static const char *const headings[] = {"KIND", "NAME", "RESULT", "REASON"};
    if (admin_done(admin, client_reach(admin->client, false))) return ADMIN_FAILED;

    const char **trusted = xcalloc((size_t)c->settings_n + 1, sizeof *trusted);
    for (int at = 0, n = 0; (trusted[n] = cli_next(c, "trust-query", &at));) n++;

    struct report report = {cli_has(c, "dry-run")};
    struct resume_options options = {report.is_dry_run, .trusted_queries = trusted, .report = add_row,
                                     .context = &report};
    struct service_cluster cluster;
    listing_init(&report.listing, headings, sizeof headings / sizeof *headings);
    service_cluster_init(&cluster, admin->client, admin->timeout_ms, NULL);
    cluster.warn = print_warning;
    take_web_settings(c, &cluster, &options);

    int status = services_resume(&cluster, &options);
    if (report.listing.has_rows || (c->json && !status)) {
        listing_print(&report.listing, c->json);
    } else {
        table_free(&report.listing.table);
        json_print_if(false, &report.listing.json);
        if (!status) puts("Nothing waits to be resumed.");
    }

    fflush(stdout);
    if (status) status = cli_fail("%s", cluster.problem.text);
    if (!status && report.blocked)
        status =
            cli_fail("%d cannot be resumed yet: do what the list says, and run this again", report.blocked);
    service_cluster_free(&cluster);
    free(trusted);
    return status;
}
