#include "services/http/refusals.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/hashmap.h"
#include "base/io/clock.h"
#include "base/log.h"
#include "base/metrics/web.h"
#include "services/http/request.h"

enum { ATTEMPTS_LEAST = 5 }; /* a person who tries something out makes fewer */
enum { SCHEMA_NOT_FOUND = 40403 };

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

    /* Many clients send their login only when asked, and tools look whether something exists. */
    if (status == 401 && !q->authorization) return 0;
    if (status == 404 && q->method != WEB_POST && code != SCHEMA_NOT_FOUND) return 0;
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

/* Whoever may describe the cluster sees the finding, but may have no right to this name. So only the log has
 * it. */
static void log_refusal(const struct web_request *q, int32_t code) {
    const char *kind = "", *name = "";
    for (int i = 0; i + 1 < q->target.parts_n && !*kind; i++) {
        if (kstr_is(q->target.parts[i], "subjects")) kind = " for the subject ";
        if (kstr_is(q->target.parts[i], "topics")) kind = " for the topic ";
        if (*kind) name = q->target.parts[i + 1].s;
    }
    LOG_WARN("web", "the %s service keeps refusing a client at %s with error %d%s%.255s",
             web_service_names[q->service], q->client, code, kind, name);
}

void refusals_note(struct refusals *all, const struct web_request *q, uint64_t path_hash, int32_t code,
                   struct service_figures *figures) {
    uint64_t key = hash_bytes(q->client, strlen(q->client), path_hash + (uint64_t)code);
    int64_t now_ms = clock_mono_ms();
    struct repeated_refusal *r = find_or_add(all, key, now_ms);
    streak_add(&r->streak, now_ms, now_ms);
    r->count++;
    if (r->streak.n < ATTEMPTS_LEAST || !streak_lasts(&r->streak, now_ms)) return;

    if (!r->is_logged) log_refusal(q, code);
    r->is_logged = true;

    struct error_burst burst = {.errors = r->count, .lasted_ms = now_ms - r->streak.first_ms, .code = code};
    snprintf(burst.client, sizeof burst.client, "%s", q->client);
    service_figures_note_refusals(figures, &burst, now_ms);
}
