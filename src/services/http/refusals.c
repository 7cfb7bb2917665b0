#include "services/http/refusals.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/hashmap.h"
#include "base/io/clock.h"
#include "base/log.h"
#include "base/metrics/web.h"
#include "services/http/request.h"

enum { ATTEMPTS_LEAST = 5 }; /* a person who tries something out makes fewer */
enum { SCHEMA_NOT_FOUND = 40403, NOT_PERMITTED = 42205 };
enum { NOTED_LATE_MS = 1000 }; /* a change takes effect before it is answered */
enum { CHANGE_RECENT_MS = 24 * 60 * 60 * 1000 };

int32_t refusal_code_of(const struct web_request *q) {
    static const char start[] = "{\"error_code\":";
    if ((q->service != SERVICE_REGISTRY && q->service != SERVICE_REST) || !q->client) return 0;

    /* Version 3 of the REST API refuses a record with status 200. */
    const char *body = strbuf_str(&q->json.out);
    int32_t code = q->status;
    if (!strncmp(body, start, sizeof start - 1)) code = (int32_t)strtol(body + sizeof start - 1, NULL, 10);

    int32_t status = code;
    while (status >= 1000) status /= 10;
    if (status < 400 || status >= 500) return 0;

    /* Many clients send their login only when asked. */
    if (status == 401 && !q->authorization) return 0;
    return code;
}

/* A new one replaces one that is over, or else the rarest. */
static struct repeated_refusal *find_or_add(struct refusals *all, uint64_t key, int64_t now_ms) {
    struct repeated_refusal *rarest = all->kept;
    for (struct repeated_refusal *r = all->kept; r < all->kept + REFUSALS_KEPT; r++) {
        if (streak_is_over(&r->streak, now_ms)) r->count = r->is_logged = 0;
        if (r->key == key) return r;
        if (r->count < rarest->count) rarest = r;
    }

    *rarest = (struct repeated_refusal){.key = key, .streak.kind = SYMPTOM_REFUSED};
    return rarest;
}

/* What follows that word in the path; "": nothing does. NULL: the path lacks the word. */
static const char *part_after(const struct web_request *q, const char *word) {
    for (int i = 0; i < q->target.parts_n; i++)
        if (kstr_is(q->target.parts[i], word))
            return i + 1 < q->target.parts_n ? q->target.parts[i + 1].s : "";
    return NULL;
}

/* The subject or the topic; "": there is none. */
static const char *name_in_path(const struct web_request *q) {
    if (q->service == SERVICE_REST) return part_after(q, "topics") ?: "";
    return part_after(q, "subjects") ?: part_after(q, "config") ?: part_after(q, "mode") ?: "";
}

static uint64_t hash_name(const char *name) { return hash_bytes(name, strlen(name), 0); }

int32_t refusal_cause_of(const struct web_request *q) {
    if (q->service != SERVICE_REGISTRY || q->status != 200 || q->context) return SUBJECT_UNTOUCHED;
    if (q->method != WEB_DELETE && q->method != WEB_PUT) return SUBJECT_UNTOUCHED;

    if (q->method == WEB_DELETE && part_after(q, "subjects"))
        return part_after(q, "versions") ? SUBJECT_LOST_VERSION : SUBJECT_WAS_DELETED;
    if (part_after(q, "config")) return SUBJECT_GOT_CONFIG;
    return part_after(q, "mode") ? SUBJECT_GOT_MODE : SUBJECT_UNTOUCHED;
}

void refusals_note_cause(struct refusals *all, const struct web_request *q, int32_t kind) {
    memmove(all->changes + 1, all->changes, sizeof all->changes - sizeof *all->changes);
    all->changes[0] = (struct noted_change){hash_name(name_in_path(q)), kind, clock_mono_ms()};
}

static bool can_cause(int32_t kind, int32_t code) {
    if (kind == SUBJECT_GOT_MODE) return code == NOT_PERMITTED;
    if (kind == SUBJECT_GOT_CONFIG) return code == 409 || code / 100 == 409;
    return code / 100 == 404 && code <= SCHEMA_NOT_FOUND;
}

/* The last change that explains refusals which began then; NULL: none does. */
static const struct noted_change *find_change(const struct refusals *all, const struct web_request *q,
                                              int32_t code, int64_t began_ms) {
    if (q->service != SERVICE_REGISTRY || q->context) return NULL;
    uint64_t own = hash_name(name_in_path(q)), global = hash_name("");

    for (const struct noted_change *c = all->changes; c < all->changes + SUBJECT_CHANGES_KEPT && c->kind;
         c++) {
        if (c->at_ms > began_ms + NOTED_LATE_MS || c->at_ms < began_ms - CHANGE_RECENT_MS) continue;
        if ((c->subject == own || c->subject == global) && can_cause(c->kind, code)) return c;
    }
    return NULL;
}

static void log_refusal(const struct web_request *q, int32_t code) {
    const char *name = name_in_path(q);
    const char *kind = !*name ? "" : q->service == SERVICE_REST ? " for the topic " : " for the subject ";
    LOG_WARN("web", "the %s service keeps refusing a client at %s with error %d%s%.255s",
             web_service_names[q->service], q->client, code, kind, name);
}

void refusals_note(struct refusals *all, const struct web_request *q, uint64_t path_hash, int32_t code,
                   struct service_figures *figures) {
    /* Tools look whether something exists. That is a failure only if it did. */
    bool is_lookup = q->status == 404 && q->method != WEB_POST && code != SCHEMA_NOT_FOUND;
    if (is_lookup && !find_change(all, q, code, clock_mono_ms())) return;

    uint64_t key = hash_bytes(q->client, strlen(q->client), path_hash + (uint64_t)code);
    int64_t now_ms = clock_mono_ms();
    struct repeated_refusal *r = find_or_add(all, key, now_ms);
    streak_add(&r->streak, now_ms, now_ms);
    r->count++;
    if (r->streak.n < ATTEMPTS_LEAST || !streak_lasts(&r->streak, now_ms)) return;

    if (!r->is_logged) log_refusal(q, code);
    r->is_logged = true;

    struct error_burst burst = {.errors = r->count, .lasted_ms = now_ms - r->streak.first_ms, .code = code};
    const char *name = name_in_path(q);
    if (strlen(name) < sizeof burst.name) /* a part of a name may have other ACLs */
        snprintf(burst.name, sizeof burst.name, "%s", name);

    const struct noted_change *change = find_change(all, q, code, r->streak.first_ms);
    burst.change = change ? change->kind : SUBJECT_UNTOUCHED;
    burst.change_ago_ms = change ? now_ms - change->at_ms : 0;

    snprintf(burst.client, sizeof burst.client, "%s", q->client);
    service_figures_note_refusals(figures, &burst, now_ms);
}
