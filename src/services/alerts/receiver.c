#include "services/alerts/receiver.h"

#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

#include "base/base64.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/net/http_client.h"
#include "base/io/process/program.h"
#include "base/mem.h"
#include "base/secret.h"
#include "base/time/date.h"
#include "services/alerts/pagerduty.h"
#include "services/alerts/slack.h"
#include "services/http/target.h"

enum {
    TIMEOUT_MS = 10000,
    CONNECT_MS = 3000,
    LINE_MAX_BYTES = 8 << 10,
    ANSWER_SHOWN = 200,
    RETRY_AFTER_MAX_S = 3600, /* so that a wrong Retry-After does not silence the receiver for days */
};

const char *const receiver_kinds[] = {"alertmanager", "webhook", "program", "slack", "pagerduty", "nobody"};

/* ---- targets ---- */

/* "name:password", percent-encoded. NULL: it is malformed. */
static char *basic(const char *login, int n) {
    struct arena a;
    struct target t;
    struct strbuf header;
    arena_init(&a, SIZE_MAX);
    strbuf_init(&header, LINE_MAX_BYTES);
    bool is_valid = !target_parse(&t, arena_printf(&a, "/%.*s", n, login), &a) && t.parts_n == 1;
    strbuf_adds(&header, "Basic ");
    if (is_valid) base64_add(&header, t.parts[0].s, (size_t)t.parts[0].len);
    char *text = is_valid ? secret_copy(strbuf_str(&header)) : NULL;
    strbuf_free(&header);
    arena_free(&a);
    return text;
}

static const char *read_url(struct receiver *r, const char *url) {
    static const char api[] = "/api/v2/alerts";
    int scheme = !strncasecmp(url, "http://", 7) ? 7 : !strncasecmp(url, "https://", 8) ? 8 : 0;
    const char *host = url + scheme, *path = host + strcspn(host, "/?#");
    const char *at = memrchr(host, '@', (size_t)(path - host));
    int path_n = (int)strcspn(path, "#");
    for (const char *p = url; *p; p++)
        if ((unsigned char)*p <= ' ') return "a URL must not contain spaces or control characters";
    if (at && !(r->authorization = basic(host, (int)(at - host))))
        return "the name and password cannot be read";
    if (at) host = at + 1;
    if (!scheme || host == path) return "expected http://HOST:PORT/… or https://…";
    bool needs_api = r->kind == RECEIVER_ALERTMANAGER && !strstr(path, api);
    while (needs_api && path_n && path[path_n - 1] == '/') path_n--;
    r->name = xasprintf("%.*s%.*s", scheme, url, (int)(path - host), host);
    r->target = xasprintf("%s%.*s%s", r->name, path_n, path, needs_api ? api : "");
    return NULL;
}

const char *receiver_init(struct receiver *r, enum receiver_kind kind, const char *target, size_t n) {
    char *text = xstrndup(target, n);
    const char *wrong = NULL;
    *r = (struct receiver){.kind = kind};
    if (kind != RECEIVER_PROGRAM && kind != RECEIVER_NOBODY) {
        wrong = read_url(r, text);
    } else {
        r->target = xstrdup(text);
        r->name = xstrdup(text);
        if (kind == RECEIVER_PROGRAM && *text != '/') wrong = "expected the program's absolute path";
    }
    if (!wrong) subject_id(receiver_kinds[kind], &(struct subject){{r->target}}, r->id);
    explicit_bzero(text, n);
    free(text);
    return wrong;
}

const char *receiver_set_key(struct receiver *r, const char *key, size_t n) {
    bool is_valid = n == PAGERDUTY_KEY_LEN;
    for (size_t i = 0; i < n; i++) is_valid &= isalnum((unsigned char)key[i]) != 0;
    if (!is_valid)
        return "expected the integration key of an Events API v2 integration: 32 letters and digits";

    char text[PAGERDUTY_KEY_LEN + 1] = {0};
    r->key = secret_copy(memcpy(text, key, n));
    explicit_bzero(text, sizeof text);
    subject_id(receiver_kinds[r->kind], &(struct subject){{r->target, r->key}}, r->id);
    return NULL;
}

int receiver_message_max(const struct receiver *r) {
    if (r->kind == RECEIVER_PAGERDUTY) return 1;
    return r->kind == RECEIVER_SLACK ? SLACK_ALERTS : MESSAGE_ALERTS;
}

void receiver_free(struct receiver *r) {
    free(r->target);
    free(r->name);
    secret_free(r->authorization);
    secret_free(r->key);
}

/* ---- bodies ---- */

enum { PAIRS = LABELS + 3 };

/* The labels of a note. Values may be NULL. */
struct pairs {
    const char *names[PAIRS], *values[PAIRS];
};

static struct pairs labels_of(const struct note *n) {
    struct pairs p = {{"alertname", "severity", "cluster"},
                      {note_rule_name(n), severity_names[n->alert.severity], n->cluster}};
    for (int i = 0; i < LABELS; i++) {
        p.names[PAIRS - LABELS + i] = label_names[i];
        p.values[PAIRS - LABELS + i] = n->alert.subject.labels[i];
    }
    return p;
}

static struct pairs annotations_of(const struct note *n) {
    return (struct pairs){{"summary", "description", "mend"},
                          {n->alert.summary, n->alert.cause, n->alert.fix}};
}

/* Writes the pairs that all n notes have in common. */
static void add_pairs(struct json *j, const char *key, struct pairs (*of)(const struct note *n),
                      const struct note *notes, int n) {
    struct pairs common = of(notes);
    for (int k = 1; k < n; k++) {
        struct pairs other = of(&notes[k]);
        for (int i = 0; i < PAIRS; i++)
            if (common.values[i] && (!other.values[i] || strcmp(common.values[i], other.values[i]) != 0))
                common.values[i] = NULL;
    }
    json_open_member(j, key, '{');
    for (int i = 0; i < PAIRS; i++)
        if (common.values[i]) json_text(j, common.names[i], common.values[i]);
    json_close(j, '}');
}

static void add_alerts(struct json *j, const struct receiver *r, const struct sending *s,
                       const struct message_alerts *m, int64_t wall_ms) {
    char *link = xasprintf("%s#/alerts", s->console), date[DATE_TEXT], fingerprint[ALERT_ID];
    bool is_hook = r->kind != RECEIVER_ALERTMANAGER;
    json_open(j, '[');
    for (const struct note *n = m->notes; n < m->notes + m->n; n++) {
        int64_t now = wall_ms > n->alert.starts_ms ? wall_ms : n->alert.starts_ms;
        json_open(j, '{');
        if (is_hook) json_text(j, "status", m->resolved ? "resolved" : "firing");
        add_pairs(j, "labels", labels_of, n, 1);
        add_pairs(j, "annotations", annotations_of, n, 1);
        json_text(j, "startsAt", date_utc(n->alert.starts_ms, date));
        json_text(j, "endsAt",
                  m->resolved ? date_utc(n->ends_ms, date)
                  : is_hook   ? "0001-01-01T00:00:00Z" /* Go's zero time */
                              : date_utc(now + s->valid_ms, date));
        json_text(j, "generatorURL", link);
        note_fingerprint(n, fingerprint);
        if (is_hook) json_text(j, "fingerprint", fingerprint);
        json_close(j, '}');
    }
    json_close(j, ']');
    free(link);
}

static struct pairs group_of(const struct note *n) { return (struct pairs){{"cluster"}, {n->cluster}}; }

static void webhook_body(const struct receiver *r, const struct sending *s, const struct message_alerts *m,
                         int64_t wall_ms, struct json *j) {
    char *key = xasprintf("{}:{cluster=\"%s\"}", m->notes->cluster);
    json_open(j, '{');
    json_text(j, "version", "4");
    json_text(j, "groupKey", key);
    json_int(j, "truncatedAlerts", 0);
    json_text(j, "status", m->resolved ? "resolved" : "firing");
    json_text(j, "receiver", receiver_kinds[r->kind]);
    add_pairs(j, "groupLabels", group_of, m->notes, m->n);
    add_pairs(j, "commonLabels", labels_of, m->notes, m->n);
    add_pairs(j, "commonAnnotations", annotations_of, m->notes, m->n);
    json_text(j, "externalURL", s->console);
    json_key(j, "alerts");
    add_alerts(j, r, s, m, wall_ms);
    json_close(j, '}');
    free(key);
}

void receiver_body(const struct receiver *r, const struct sending *s, const struct message_alerts *m,
                   int64_t wall_ms, struct json *j) {
    switch (r->kind) {
    case RECEIVER_ALERTMANAGER: add_alerts(j, r, s, m, wall_ms); break;
    case RECEIVER_SLACK: slack_body(s, m, j); break;
    case RECEIVER_PAGERDUTY: pagerduty_body(r->key, s, m, j); break;
    default: webhook_body(r, s, m, wall_ms, j);
    }
}

/* One alert always fits, because its texts and labels are bounded (alert.h). For the same reason, an event
 * stays far below PagerDuty's 512 KB. */
void receiver_fit(const struct receiver *r, const struct sending *s, struct message_alerts *m) {
    for (bool fits = r->kind != RECEIVER_SLACK; !fits && m->n > 1;) {
        struct json j;
        json_init(&j);
        slack_body(s, m, &j);
        fits = j.out.len <= SLACK_BYTES;
        strbuf_free(&j.out);
        if (!fits) message_alerts_shorten(m, m->n - 1);
    }
}

/* ---- sending ---- */

/* Would the same message always get this status? PagerDuty's Events API v2 says not to retry after 400. When
 * Alertmanager answers 400, it has stored the valid alerts. Slack says that its 403, 404 and 410 need another
 * webhook. From other receivers those may pass, as when a gateway loses its route or its login service. */
static bool is_refusal(const struct receiver *r, int status) {
    if (status == 400 || status == 413 || status == 422) return true;
    return r->kind == RECEIVER_SLACK && (status == 403 || status == 404 || status == 410);
}

static enum delivery judge_response(const struct receiver *r, const struct http_response *response) {
    int status = response->status;
    if (status >= 200 && status < 300) return DELIVERY_ACCEPTED; /* even if the rest of it is broken */
    if (status == 429) return DELIVERY_THROTTLED;
    if (is_refusal(r, status)) return DELIVERY_REFUSED;

    /* After a redirect or a request timeout, too, the receiver has not seen the message. A web firewall's 403
     * may be about one alert's text. */
    bool may_have_seen = status ? status >= 400 && status != 408 && status != 503 : response->was_sent;
    return may_have_seen ? DELIVERY_FAILED : DELIVERY_UNREACHABLE;
}

/* An error page may repeat the request. It may escape slashes, so the URL's last part is looked for. */
static bool repeats_secret(const struct receiver *r, const char *answer) {
    if (r->key) return strstr(answer, r->key);
    if (r->kind == RECEIVER_ALERTMANAGER) return false;

    const char *path = r->target + strlen(r->name), *end = path + strlen(path);
    while (end > path && strchr("/=", end[-1])) end--;
    const char *last = end;
    while (last > path && !strchr("/?=", last[-1])) last--;
    return last < end && memmem(answer, strlen(answer), last, (size_t)(end - last));
}

static enum delivery post(const struct receiver *r, const struct sending *s, const struct strbuf *body,
                          int *retry_after_ms, struct strbuf *why) {
    struct http_request request = {.url = r->target,
                                   .headers = {{"Accept", "application/json"},
                                               {"Authorization", r->authorization},
                                               {"Content-Type", "application/json"}},
                                   .body = strbuf_str(body),
                                   .body_len = body->len,
                                   .connect_ms = CONNECT_MS,
                                   .timeout_ms = TIMEOUT_MS};
    struct http_response response;
    struct strbuf error;
    strbuf_init(&error, LINE_MAX_BYTES);
    int err = http_send(s->http, &request, &response, &error);
    enum delivery result = judge_response(r, &response);
    bool is_accepted = result == DELIVERY_ACCEPTED;

    int64_t asked_s = is_accepted || result == DELIVERY_REFUSED ? 0 : response.asked_pause_s;
    *retry_after_ms = 1000 * (int)(asked_s < RETRY_AFTER_MAX_S ? asked_s : RETRY_AFTER_MAX_S);

    if (!is_accepted && response.status) {
        strbuf_addf(why, "it answers with status %d", response.status);
        if (*retry_after_ms) strbuf_addf(why, ", and is retried after %d s", *retry_after_ms / 1000);
        if (response.body.len && !repeats_secret(r, response.body.s))
            strbuf_addf(why, ": %.*s", ANSWER_SHOWN, response.body.s);
    } else if (!is_accepted) {
        const char *rest = key_after(strbuf_str(&error), r->target); /* its path may be a secret */
        strbuf_adds(why, rest ? rest + strspn(rest, ": ") : oerr_text(err));
    }

    http_response_free(&response);
    strbuf_free(&error);
    return result;
}

enum delivery receiver_send(const struct receiver *r, const struct sending *s, const struct message_alerts *m,
                            int *retry_after_ms, struct strbuf *why) {
    struct json j;
    *retry_after_ms = 0;
    if (r->kind == RECEIVER_NOBODY) return DELIVERY_ACCEPTED;

    /* An end is always sent, because the alert may have been triggered under another setting. */
    bool is_minor = !m->resolved && !m->notes->is_test && m->notes->alert.severity > s->least_paged;
    if (r->kind == RECEIVER_PAGERDUTY && is_minor) return DELIVERY_ACCEPTED;

    json_init(&j);
    receiver_body(r, s, m, clock_wall_ms(), &j);
    strbuf_adds(&j.out, "\n");

    enum delivery result = DELIVERY_ACCEPTED;
    if (r->kind != RECEIVER_PROGRAM)
        result = post(r, s, &j.out, retry_after_ms, why);
    else if (program_run(r->target, strbuf_str(&j.out), TIMEOUT_MS, why))
        result = DELIVERY_FAILED;
    strbuf_free(&j.out);
    return result;
}
