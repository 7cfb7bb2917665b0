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

/* The response's own message may name a subject or a topic, which not every reader of an alert may see. */
static const char *explain_refusal(enum service service, int32_t code) {
    if (code == 401 || code / 100 == 401) return " (its login is not accepted)";
    if (code == 403 || code / 100 == 403) return " (it is not allowed to do that)";
    if (code == 413) return " (the request is too large)";
    if (code == 429) return " (it has too many requests in progress)";
    if (service != SERVICE_REGISTRY) return "";

    switch (code) {
    case 409:
    case 40901: return " (the schema is incompatible with an earlier one)";
    case 40401:
    case 40403: return " (the schema is not registered)";
    case 42201: return " (the schema is invalid)";
    case 42205: return " (the mode of the registry or the subject, such as READONLY, does not permit it)";
    default: return "";
    }
}

static const char *describe_burst(struct look *l, enum service service, const struct error_burst *burst) {
    const char *name = web_service_names[service], *requests = look_count(l, burst->errors, "request");
    const char *time = look_duration(l, burst->lasted_ms);

    if (!burst->code)
        return look_text(l, "the %s service has answered %s with a server error in %s", name, requests, time);
    return look_text(l, "the %s service has refused %s of a client at %s in %s, with error %d%s", name,
                     requests, burst->client, time, burst->code, explain_refusal(service, burst->code));
}

/* "": no service fails. Sets *advice if that of the rule does not fit. */
static const char *describe_bursts(struct look *l, const struct seen_web *web, const char **advice) {
    const char *cause = "";
    for (enum service service = 0; service < SERVICES; service++) {
        const struct error_burst *burst = &web->bursts[service];
        if (burst->errors < l->values->threshold || burst->lasted_ms < BURST_LEAST_MS) continue;
        if (burst->ago_ms >= l->values->window_ms) continue;

        cause = look_text(l, "%s%s%s", cause, *cause ? "; " : "", describe_burst(l, service, burst));
        if (burst->code)
            *advice =
                "# the web process logs the subject or topic (\"keeps refusing\"); each response says why";
    }
    return cause;
}

static void judge_services(struct look *l, const struct seen_broker *b) {
    const char *advice = NULL;
    const char *cause = describe_bursts(l, &b->web, &advice);
    if (*cause)
        look_found_on_node(l, b->id, look_text(l, "a web service of node %d fails requests", b->id), cause,
                           advice);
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

    const char *advice = NULL;
    const char *cause = describe_bursts(l, &l->survey->separate_web, &advice);
    if (*cause)
        look_found(l, &(struct subject){0}, "a separate `ottla web` fails requests", cause,
                   advice ?: alert_rules[l->rule].mend);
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
