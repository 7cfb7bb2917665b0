/* Explains groups and clients; explain_isr.c has topics and nodes. */
#include "client/diagnosis/explain.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/io/clock.h"
#include "client/admin/read_only.h"
#include "client/text/words.h"
#include "kafka/wire/acl.h"

enum { TEXT = 4096, IDS_TEXT = 200 };

struct finding *explain_find(struct admin *a, struct explanation *x, enum health_severity severity,
                             const char *fix, const char *format, ...) {
    char text[TEXT];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);

    if (x->findings_n < FINDINGS_MAX) x->findings_n++;
    struct finding *f = &x->findings[x->findings_n - 1];
    *f = (struct finding){severity, admin_cstr(a, kstr_of(text)), "", .node = -1};
    if (fix && *fix) f->fix = f->advice = fix;
    return f;
}

static void note(struct explanation *x, const char *text) {
    if (text && x->notes_n < NOTES_MAX) x->notes[x->notes_n++] = text;
}

int explain_events(struct admin *a, struct explanation *x, int32_t chapters, const char *name,
                   const char *what) {
    char ids[IDS_TEXT];
    int status = events_ask(a, chapters, name, &x->events);
    if (status) return status;
    if (!x->events.offered)
        note(x, arena_printf(&a->arena,
                             "These brokers do not record events as ottla does; %s are only in their logs.",
                             what));
    if (x->events.partial) note(x, "Without Describe on the cluster, you cannot see other users' clients.");
    if (x->events.silent_n)
        note(x, arena_printf(&a->arena,
                             x->events.silent_n == 1
                                 ? "The events of broker %s are missing: it was not reached."
                                 : "The events of brokers %s are missing: they were not reached.",
                             format_ints(ids, sizeof ids, x->events.silent, x->events.silent_n)));
    return 0;
}

void explain_filter(struct explanation *x, bool (*keeps)(const struct node_event *e, const void *arg),
                    const void *arg) {
    int32_t kept = 0;
    for (int32_t i = 0; i < x->events.n; i++)
        if (keeps(&x->events.v[i], arg)) x->events.v[kept++] = x->events.v[i];
    x->events.n = kept;
}

bool event_is_recent(const struct node_event *e) { return e->is.last_ms > clock_wall_ms() - EVENT_RECENT_MS; }

void explain_find_absentees(struct admin *a, struct explanation *x) {
    for (const struct node_event *e = x->events.v; e != x->events.v + x->events.n; e++) {
        if (e->is.chapter != EVENTS_ADDRESS || !event_is_recent(e)) continue;

        struct finding *f = explain_find(a, x, HEALTH_ERROR, event_fix(a, e), "%s", event_sentence(a, e));
        f->cause = "WrongAddress";
        f->node = e->is.broker;
    }
}

/* ---- clients ---- */

static bool is_of_client(const struct node_event *e, const void *name) {
    return e->is.resource.len < 0 || !kstr_is(e->is.resource, name) || kstr_is(e->is.client, name) ||
           kstr_is(e->is.user, name) || kstr_is(e->is.host, name);
}

int explain_client(struct admin *a, const char *name, struct explanation *x) {
    *x = (struct explanation){.about = "client", .name = name};
    int status = explain_events(a, x, EVENTS_OF_CLIENTS, name, "refusals");
    if (!status && name) explain_filter(x, is_of_client, name);
    if (!status && name && x->events.offered)
        note(x,
             "Events of failed connections and logins name only an address; `ottla why client` lists them.");
    if (!status) explain_find_absentees(a, x);
    return status;
}

int explain_probes(struct admin *a, const char *name, struct explanation *x) {
    *x = (struct explanation){.about = "client", .name = name};
    int status = explain_events(a, x, 1 << EVENTS_PROBE, name, "refusals");
    if (!status && name) explain_filter(x, is_of_client, name);
    return status;
}

int explain_addresses(struct admin *a, struct explanation *x) {
    *x = (struct explanation){.about = "cluster"};
    int status = events_ask(a, 1 << EVENTS_ADDRESS, NULL, &x->events);
    if (!status) explain_find_absentees(a, x);
    return status;
}

/* ---- groups ---- */

/* A static member comes and goes without a rebalance, and offsets are removed without one. */
static bool stands_alone(const struct node_event *e) {
    static const char *const causes[] = {"paused", "returned", EVENT_EXPIRED, EVENT_DELETED,
                                         EVENT_TOPIC_DELETED};
    for (size_t i = 0; i < sizeof causes / sizeof *causes; i++)
        if (kstr_is(e->is.cause, causes[i])) return true;
    return false;
}

static int find_rebalances(struct admin *a, struct explanation *x) {
    struct node_event *own = arena_calloc(&a->arena, (size_t)x->events.n + 1, sizeof *own);
    struct rebalance *open = NULL;
    x->rebalances = arena_calloc(&a->arena, (size_t)x->events.n + 1, sizeof *x->rebalances);
    if (!own || !x->rebalances) return admin_fail(a, "too many events");
    for (const struct node_event *e = x->events.v; e != x->events.v + x->events.n; e++) {
        if (e->is.chapter != EVENTS_GROUP || !kstr_is(e->is.resource, x->name)) continue;
        if (open && open->events->node != e->node) open = NULL; /* its coordinator has changed */
        if (!open) *(open = &x->rebalances[x->rebalances_n++]) = (struct rebalance){.events = own};
        *own++ = *e;
        open->has_ended = kstr_is(e->is.cause, "rebalanced");
        if (++open->n == 1 ? open->has_ended || stands_alone(e) : open->has_ended) open = NULL;
    }
    return 0;
}

static bool is_refusal_in_group(const struct node_event *e, const void *name) {
    return e->is.chapter == EVENTS_REFUSAL && e->is.resource_type == ACL_GROUP &&
           kstr_is(e->is.resource, name);
}

static int watch(struct admin *a, struct explanation *x, int ms) {
    struct group_lag earlier = *x->lag;
    clock_sleep_ms(ms);
    int status = lag_ask(a, x->name, x->lag, &x->missing);
    if (!status && !x->missing) lag_compare(x->lag, &earlier, ms);
    return status;
}

/* On a standby every group looks abandoned, and whoever starts its consumers there reads records twice. */
static void note_mirrors(struct admin *a, struct explanation *x) {
    const struct group_view *view = &x->lag->view;
    if (view->members_n) return;

    struct read_only_topics topics = read_only_ask(a);
    for (int32_t i = 0; i < view->partitions_n; i++) {
        const struct read_only_topic *t = read_only_find(&topics, view->partitions[i].topic);
        if (!t || t->link.len <= 0) continue;

        note(x, arena_printf(&a->arena,
                             "%s is %s. The group's consumers may be running at the source: do not start "
                             "them here as well.",
                             admin_cstr(a, t->name), read_only_words(a, t)));
        return;
    }
}

int explain_group(struct admin *a, const char *name, int watch_ms, struct explanation *x) {
    *x = (struct explanation){.about = "group", .name = name, .lag = arena_alloc(&a->arena, sizeof *x->lag)};
    if (!x->lag) return admin_fail(a, "out of memory");
    int status = lag_ask(a, name, x->lag, &x->missing);
    bool is_open = !status && !x->missing && x->lag->verdict.records > 0 && x->lag->facts.members &&
                   (!x->lag->progress || x->lag->verdict.cause == CAUSE_BEHIND);
    if (is_open && watch_ms > 0) status = watch(a, x, watch_ms);
    if (status || x->missing) return status;
    lag_ask_transaction(a, x->lag);
    status = explain_events(a, x, 1 << EVENTS_GROUP | 1 << EVENTS_REFUSAL, name, "rebalances");
    if (!status) status = find_rebalances(a, x);
    explain_filter(x, is_refusal_in_group, name);
    if (!status) note_mirrors(a, x);
    return status;
}
