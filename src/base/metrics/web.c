#include "base/metrics/web.h"

#include <stdlib.h>

#include "base/mem.h"
#include "base/metrics/text.h"

enum { SILENT_MS = 15000, STARTING_MS = 30000, WELL_MS = 5 * 60000, BURST_GAP_MS = 60000 };

const char *const web_service_names[SERVICES] = {"console", "registry", "rest", "connect", "sql"};

/* ---- its life ---- */

void web_figures_note_start(struct web_figures *figures, int pid, int64_t now_ms) {
    figures->started_ms = now_ms;
    figures->pid = pid;
}

void web_figures_note_exit(struct web_figures *figures, int signal, int status, int64_t now_ms) {
    figures->exits_in_row = web_figures_recent_exits(figures, now_ms) + 1;
    figures->exits++;
    figures->last_signal = signal;
    figures->last_status = status;
    figures->pid = 0;

    /* Its requests and its own processes have ended with it. */
    figures->alive_ms = figures->tasks_running = figures->tasks_waiting = 0;
    figures->rules_n = figures->failing_receivers = 0;
    figures->connect.n = figures->connect.own_n = 0;
    figures->connect.is_locked = false;
    for (struct service_figures *service = figures->services; service < figures->services + SERVICES;
         service++)
        service->active = service->request_bytes = service->processes = service->process_bytes = 0;
}

static void store_text(_Atomic char *to, int size, const char *text) {
    for (int i = 0; i < size; i++) to[i] = *text ? *text++ : 0;
}

static const char *load_text(const _Atomic char *from, int size, char *text) {
    for (int i = 0; i < size; i++) {
        char c = from[i];
        text[i] = !c || (c >= ' ' && c <= '~') ? c : '?';
    }
    text[size - 1] = 0;
    return text;
}

void web_figures_note_failure(struct web_figures *figures, const char *text) {
    store_text(figures->failure, WEB_FAILURE_MAX, text);
}

const char *web_figures_failure(const struct web_figures *figures, char text[WEB_FAILURE_MAX]) {
    return load_text(figures->failure, WEB_FAILURE_MAX, text);
}

bool web_figures_is_serving(const struct web_figures *figures, int64_t now_ms) {
    int64_t alive_ms = figures->alive_ms;
    return alive_ms && alive_ms > now_ms - SILENT_MS;
}

bool web_figures_is_down(const struct web_figures *figures, int64_t now_ms) {
    bool is_starting = !figures->exits && !figures->alive_ms && figures->started_ms > now_ms - STARTING_MS;
    return !is_starting && !web_figures_is_serving(figures, now_ms);
}

int32_t web_figures_recent_exits(const struct web_figures *figures, int64_t now_ms) {
    return figures->pid && figures->started_ms < now_ms - WELL_MS ? 0 : figures->exits_in_row;
}

/* ---- errors and findings ---- */

/* Threads that race here may miscount a burst by a few errors, which does no harm. */
void service_figures_note_error(struct service_figures *service, int64_t now_ms) {
    if (!service->burst_errors || service->burst_last_ms < now_ms - BURST_GAP_MS) {
        service->burst_errors = 0;
        service->burst_first_ms = now_ms;
    }
    service->burst_last_ms = now_ms;
    service->burst_errors++;
    service->server_errors++;
}

void service_figures_note_refusals(struct service_figures *service, const struct error_burst *refusals,
                                   int64_t now_ms) {
    struct refusal_figures *refusal = &service->refusal;
    store_text(refusal->client, WEB_CLIENT_MAX, refusals->client);
    store_text(refusal->name, WEB_SUBJECT_MAX, refusals->name);
    refusal->change = refusals->change;
    refusal->change_ms = now_ms - refusals->change_ago_ms;
    refusal->code = refusals->code;
    refusal->last_ms = now_ms;
    refusal->first_ms = now_ms - refusals->lasted_ms;
    refusal->count = refusals->errors;
}

static struct error_burst burst_of_refusals(const struct refusal_figures *refusal, int64_t now_ms) {
    int64_t first_ms = refusal->first_ms, last_ms = refusal->last_ms, change_ms = refusal->change_ms;
    if (first_ms < 0 || change_ms < 0 || last_ms < first_ms) return (struct error_burst){0};

    struct error_burst burst = {refusal->count, last_ms - first_ms, now_ms - last_ms, refusal->code};
    load_text(refusal->client, WEB_CLIENT_MAX, burst.client);
    load_text(refusal->name, WEB_SUBJECT_MAX, burst.name);
    burst.change = refusal->change;
    burst.change_ago_ms = now_ms - change_ms;
    return burst;
}

struct error_burst service_figures_burst(const struct service_figures *service, int64_t now_ms) {
    int64_t first_ms = service->burst_first_ms, last_ms = service->burst_last_ms;
    const struct refusal_figures *refusal = &service->refusal;
    if (refusal->count && (!service->burst_errors || last_ms < refusal->last_ms - BURST_GAP_MS))
        return burst_of_refusals(refusal, now_ms);

    if (first_ms < 0 || last_ms < first_ms) return (struct error_burst){0};
    return (struct error_burst){service->burst_errors, last_ms - first_ms, now_ms - last_ms};
}

void rule_figures_set(struct rule_figures *rule, const char *name, const char *severity,
                      const int32_t counts[FINDING_STATES]) {
    store_text(rule->name, WEB_WORD_MAX, name);
    store_text(rule->severity, WEB_WORD_MAX, severity);
    for (int i = 0; i < FINDING_STATES; i++) rule->counts[i] = counts[i];
}

/* ---- metrics ---- */

/* Each rule has a sample for "firing", even if that is 0, which shows that it is being checked. */
static void write_findings(const struct web_figures *figures, struct metric_text *to) {
    static const char *const states[FINDING_STATES] = {"pending", "firing", "silenced", "unknown"};

    for (int i = 0; i < figures->rules_n && i < WEB_RULES_MAX; i++) {
        const struct rule_figures *rule = &figures->rules[i];
        char name[WEB_WORD_MAX], severity[WEB_WORD_MAX];
        struct metric_label labels[] = {
            {"rule", kstr_of(load_text(rule->name, WEB_WORD_MAX, name))},
            {"severity", kstr_of(load_text(rule->severity, WEB_WORD_MAX, severity))},
            {"state"},
            {0}};

        for (int state = 0; state < FINDING_STATES; state++) {
            int32_t count = rule->counts[state];
            labels[2].value = kstr_of(states[state]);
            if (count || state == FOUND_FIRING) metric_int(to, METRIC_WEB_FINDINGS, labels, count);
        }
    }
}

static void write_sample(struct metric_text *to, enum metric_id id, const char *service, int64_t value) {
    metric_int(to, id, (struct metric_label[]){{"service", kstr_of(service)}, {0}}, value);
}

/* A family with a sample for each service from `first` on. */
static void write_family(const struct web_figures *figures, struct metric_text *to, enum metric_id id,
                         size_t member, enum service first) {
    metric_head(to, id);
    for (enum service service = first; service < SERVICES; service++)
        write_sample(to, id, web_service_names[service],
                     *(const _Atomic int64_t *)((const char *)&figures->services[service] + member));
}

#define MEMBER(name) offsetof(struct service_figures, name)

static void write_requests(const struct web_figures *figures, struct metric_text *to) {
    write_family(figures, to, METRIC_WEB_REQUESTS, MEMBER(requests), 0);
    write_family(figures, to, METRIC_WEB_ACTIVE, MEMBER(active), 0);

    metric_head(to, METRIC_WEB_ERRORS);
    for (enum service service = 0; service < SERVICES; service++) {
        struct metric_label labels[] = {
            {"service", kstr_of(web_service_names[service])}, {"cause", KSTR("client")}, {0}};
        metric_int(to, METRIC_WEB_ERRORS, labels, figures->services[service].client_errors);
        labels[1].value = KSTR("server");
        metric_int(to, METRIC_WEB_ERRORS, labels, figures->services[service].server_errors);
    }

    metric_head(to, METRIC_WEB_TIME);
    for (enum service service = 0; service < SERVICE_SQL; service++) {
        struct histogram_view view = {0};
        histogram_add_to(&figures->services[service].times, &view);
        metric_histogram(to, METRIC_WEB_TIME,
                         (struct metric_label[]){{"service", kstr_of(web_service_names[service])}, {0}},
                         &view);
    }
}

void web_figures_write(const struct web_figures *figures, bool is_serving, int64_t memory_bytes,
                       struct metric_text *to) {
    metric_one(to, METRIC_WEB_UP, is_serving);
    write_requests(figures, to);
    write_family(figures, to, METRIC_WEB_REQUEST_MEMORY, MEMBER(request_bytes), 0);

    /* Only connectors and SQL have processes of their own. The other services run in the web process. */
    write_family(figures, to, METRIC_WEB_MEMORY, MEMBER(process_bytes), SERVICE_CONNECT);
    write_sample(to, METRIC_WEB_MEMORY, "web", memory_bytes);
    write_family(figures, to, METRIC_WEB_MEMORY_LIMIT, MEMBER(limit_bytes), SERVICE_CONNECT);
    write_sample(to, METRIC_WEB_MEMORY_LIMIT, "web", figures->limit_bytes);
    write_family(figures, to, METRIC_WEB_RESTARTS, MEMBER(restarts), SERVICE_CONNECT);
    write_sample(to, METRIC_WEB_RESTARTS, "web", figures->exits);
    write_family(figures, to, METRIC_WEB_PROCESSES, MEMBER(processes), SERVICE_CONNECT);

    metric_head(to, METRIC_WEB_TASKS);
    metric_int(to, METRIC_WEB_TASKS, (struct metric_label[]){{"state", KSTR("running")}, {0}},
               figures->tasks_running);
    metric_int(to, METRIC_WEB_TASKS, (struct metric_label[]){{"state", KSTR("waiting")}, {0}},
               figures->tasks_waiting);

    metric_head(to, METRIC_WEB_FINDINGS);
    if (is_serving) write_findings(figures, to); /* those of a frozen process are out of date */
}

void connect_figures_write(struct connect_figures *figures, bool with_aliases, int64_t now_ms,
                           void (*sleep_ms)(int ms), struct metric_text *to) {
    enum { TRIES = 300, RETRY_MS = 5, STALE_MS = 30000 };
    bool is_first = !atomic_exchange(&figures->is_scraped, true);
    for (int i = 0; is_first && figures->is_awaited && i < TRIES; i++) sleep_ms(RETRY_MS);
    for (int i = 0; atomic_exchange(&figures->is_locked, true); i++) {
        if (i == TRIES) return;
        sleep_ms(RETRY_MS);
    }

    size_t n = with_aliases ? figures->n : figures->own_n;
    if (n > sizeof figures->text || figures->at_ms < now_ms - STALE_MS) n = 0;
    while (n && figures->text[n - 1] != '\n') n--; /* a text that did not fit ends within a line */
    char *copy = xstrndup(figures->text, n), *rest;
    figures->is_locked = false;

    /* The web process must not be able to forge the node's own metrics. */
    for (char *line = strtok_r(copy, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest)) {
        size_t name_at = *line == '#' ? strnlen(line, strlen("# TYPE ")) : 0;
        if (!strncmp(line + name_at, "kafka_connect_", 14)) strbuf_addf(&to->text, "%s\n", line);
    }
    free(copy);
}
