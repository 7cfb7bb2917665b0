/* The rules about web processes. See checks.h. */
#include "services/alerts/web_reports.h"
#include "services/health/rules/checks.h"
#include "services/health/rules/judge.h"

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

/* The response's own message may quote a record or a schema, so it is not passed on. */
static const char *explain_refusal(enum service service, int32_t code) {
    bool is_registry = service == SERVICE_REGISTRY;

    switch (code) {
    case 40401: return is_registry ? "the subject does not exist" : "the topic does not exist";
    case 40402: return is_registry ? "the version does not exist" : "the partition does not exist";
    case 40403: return is_registry ? "the schema is not registered" : "the consumer or topic does not exist";
    case 42201: return is_registry ? "the schema is invalid" : "the schema of the keys is missing";
    case 42205:
        return is_registry ? "the mode of the registry or the subject, such as READONLY, does not permit it"
                           : "the schema is invalid";
    default: break;
    }

    while (code >= 1000) code /= 10;
    switch (code) {
    case 401: return "its login is not accepted";
    case 403: return "it is not allowed to do that";
    case 404: return "what it asks for does not exist";
    case 405: return "the method is not allowed there";
    case 406: return "the format in its Accept header is not offered";
    case 408: return "the request could not be completed";
    case 409:
        return is_registry ? "the schema is incompatible with an earlier one"
                           : "the request conflicts with an earlier one";
    case 413: return "the request is too large";
    case 415: return "its Content-Type is not supported";
    case 429: return "it has too many requests in progress";
    default: return "the request or its data is invalid";
    }
}

/* NULL: none is known. */
static const char *describe_change(int32_t change) {
    switch (change) {
    case SUBJECT_WAS_DELETED: return "the subject was deleted";
    case SUBJECT_LOST_VERSION: return "a version of the subject was deleted";
    case SUBJECT_GOT_MODE: return "the mode was changed";
    case SUBJECT_GOT_CONFIG: return "the compatibility settings were changed";
    default: return NULL;
    }
}

/* Backticks mark a command to run, and a client has chosen this name. */
static const char *name_refused(struct look *l, enum service service, const char *name) {
    if (!*name || strchr(name, '`')) return "";
    return look_text(l, " for the %s %s", service == SERVICE_REGISTRY ? "subject" : "topic", name);
}

static const char *describe_burst(struct look *l, enum service service, const struct error_burst *burst) {
    const char *name = web_service_names[service], *requests = look_count(l, burst->errors, "request");
    const char *time = look_duration(l, burst->lasted_ms), *change = describe_change(burst->change);

    if (!burst->code)
        return look_text(l, "the %s service has answered %s with a server error in %s", name, requests, time);

    const char *text =
        look_text(l, "the %s service has refused %s of a client at %s%s in %s, because %s (error %d)", name,
                  requests, burst->client, name_refused(l, service, burst->name), time,
                  explain_refusal(service, burst->code), burst->code);
    return change ? look_text(l, "%s; %s ago, %s", text, look_duration(l, burst->change_ago_ms), change)
                  : text;
}

/* "": no service fails. Sets *has_failed if there are server errors, and not only refusals. */
static const char *describe_bursts(struct look *l, const struct seen_web *web, bool *has_failed) {
    const char *cause = "";
    for (enum service service = 0; service < SERVICES; service++) {
        const struct error_burst *burst = &web->bursts[service];
        if (burst->errors < l->values->threshold || burst->lasted_ms < BURST_LEAST_MS) continue;
        if (burst->ago_ms >= l->values->window_ms) continue;

        cause = look_text(l, "%s%s%s", cause, *cause ? "; " : "", describe_burst(l, service, burst));
        *has_failed |= !burst->code;
    }
    return cause;
}

/* A service that refuses a request does its duty, so the summary must not blame its node. */
static void judge_services(struct look *l, const struct seen_broker *b) {
    bool has_failed = false;
    const char *cause = describe_bursts(l, &b->web, &has_failed);

    if (has_failed)
        look_found_on_node(l, b->id, look_text(l, "a web service of node %d fails requests", b->id), cause,
                           NULL);
    else if (*cause)
        look_found_on_node(
            l, b->id, "a client's HTTP requests keep being refused", cause,
            look_text(l, "# each response says why; node %d logs the subject or topic (\"keeps refusing\")",
                      b->id));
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

    bool has_failed = false;
    const char *cause = describe_bursts(l, &l->survey->separate_web, &has_failed);
    if (has_failed)
        look_found(l, &(struct subject){0}, "a separate `ottla web` fails requests", cause,
                   alert_rules[l->rule].fix);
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
