/* The rules about web processes. See checks.h. */
#include "services/alerts/checks.h"
#include "services/alerts/judge.h"
#include "services/alerts/web_reports.h"

static const char affected[] = "its registry, REST API, console, SQL, connectors and alerts";
static const char undelivered[] = "it keeps trying, but until then nobody is notified there";

static void each_web_process(struct look *l, void (*check)(struct look *l, const struct seen_broker *b)) {
    for (const struct seen_broker *b = l->survey->brokers; b < l->survey->brokers + l->survey->brokers_n;
         b++) {
        if (b->web.is_known)
            check(l, b);
        else if (b->up)
            look_blind_to_node(l, b->id);
    }
}

static const char *describe_exit(struct look *l, const struct seen_web *web) {
    if (web->signal) return look_text(l, "signal %d", web->signal);
    if (!web->failure) return look_text(l, "status %d", web->status);
    return look_text(l, "status %d (%s)", web->status, web->failure);
}

static void judge_down(struct look *l, const struct seen_broker *b) {
    if (!b->web.is_down) return;

    const char *how = b->web.exits ? look_text(l, "it has exited with %s", describe_exit(l, &b->web))
                                   : "it hangs, or cannot be started";
    look_found_on_node(l, b->id, look_text(l, "the web process of node %d is down", b->id),
                       look_text(l, "%s; %s do not work", how, affected), NULL);
}

static void judge_crashing(struct look *l, const struct seen_broker *b) {
    if (!b->web.exits || b->web.exits < l->values->threshold) return;

    look_found_on_node(l, b->id, look_text(l, "the web process of node %d keeps crashing", b->id),
                       look_text(l,
                                 "it has exited %s in a row, most recently with %s; each exit interrupts %s",
                                 look_count(l, b->web.exits, "time"), describe_exit(l, &b->web), affected),
                       NULL);
}

/* "": no service fails. */
static const char *describe_bursts(struct look *l, const struct seen_web *web) {
    const char *cause = "";
    for (enum service service = 0; service < SERVICES; service++) {
        const struct error_burst *burst = &web->bursts[service];
        if (burst->errors < l->values->threshold || burst->lasted_ms < BURST_LEAST_MS) continue;
        if (burst->ago_ms >= l->values->window_ms) continue;

        cause = look_text(l, "%s%sthe %s service has answered %s with a server error in %s", cause,
                          *cause ? "; " : "", web_service_names[service],
                          look_count(l, burst->errors, "request"), look_duration(l, burst->lasted_ms));
    }
    return cause;
}

static void judge_services(struct look *l, const struct seen_broker *b) {
    const char *cause = describe_bursts(l, &b->web);
    if (*cause)
        look_found_on_node(l, b->id, look_text(l, "a web service of node %d fails requests", b->id), cause,
                           NULL);
}

static void judge_delivery(struct look *l, const struct seen_broker *b) {
    if (b->web.failing_receivers <= 0) return;
    look_found_on_node(l, b->id,
                       look_text(l, "node %d cannot deliver alerts to %s", b->id,
                                 look_count(l, b->web.failing_receivers, "receiver")),
                       undelivered, NULL);
}

void check_service_failing(struct look *l) {
    each_web_process(l, judge_services);

    const char *cause = describe_bursts(l, &l->survey->separate_web);
    if (*cause)
        look_found(l, &(struct subject){0}, "a separate `ottla web` fails requests", cause,
                   alert_rules[l->rule].mend);
}

void check_undelivered(struct look *l) {
    each_web_process(l, judge_delivery);

    int32_t receivers = l->survey->separate_web.failing_receivers;
    if (receivers)
        look_found(l, &(struct subject){0},
                   look_text(l, "a separate `ottla web` cannot deliver alerts to %s",
                             look_count(l, receivers, "receiver")),
                   undelivered, "# its log and its console's page of alerts show each receiver's answer");
}

void check_web_down(struct look *l) { each_web_process(l, judge_down); }
void check_web_crashing(struct look *l) { each_web_process(l, judge_crashing); }
