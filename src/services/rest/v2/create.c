/* POST /consumers/GROUP: a new consumer instance. Its name is unique among the user's in the group, in all
 * web processes. */
#include <strings.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "kafka/config/rest.h"
#include "kafka/wire/kerr.h"
#include "services/rest/routes.h"
#include "services/rest/v2/forward.h"
#include "services/rest/v2/instance.h"
#include "services/rest/v2/v2.h"
#include "services/rest/v3/v3.h"

enum { EXISTS = 40902, BAD_CONFIGURATION = 42204, POLL_MS = 1000, REFRESH_MS = 5000, REFRESH_LEAST_MS = 100 };

static const char members[] = "id name format auto.offset.reset auto.commit.enable fetch.min.bytes "
                              "consumer.request.timeout.ms responseMinBytes requestWaitMs isolation.level "
                              "topic.metadata.refresh.interval.ms";

struct creation {
    struct instance *instance;
    struct forward *claim;
};

/* *choice: the index of the member's value among the words; it stays if there is none. */
static bool read_choice(struct web_request *q, const struct jvalue *body, const char *name, const char *words,
                        int *choice) {
    const struct jvalue *x = jvalue_get(body, name);
    if (jvalue_is_absent(x)) return true;

    const char *text = jvalue_kstr(x).s;
    if (jvalue_is_bool(x)) text = x->kind == J_TRUE ? "true" : "false";

    int i = 0;
    for (const char *p = words; text && *(p += strspn(p, ", ")); p += strcspn(p, ","), i++) {
        if (strcspn(p, ",") != strlen(text) || strncasecmp(p, text, strlen(text)) != 0) continue;
        *choice = i;
        return true;
    }

    /* Confluent's proxy finds a wrong format while it parses the body, and then has no code of its own. */
    web_refuse(q, 422, strcmp(name, "format") ? BAD_CONFIGURATION : 0,
               "Invalid consumer configuration: %s must be one of %s", name, words);
    return false;
}

static bool read_number(struct web_request *q, const struct jvalue *body, const char *name, int64_t least,
                        int64_t *v) {
    if (v2_number(q, body, name, least, INT32_MAX, v)) return true;
    web_refuse(q, 422, BAD_CONFIGURATION, "Invalid consumer configuration: %s must be a whole number from %d",
               name, (int)least);
    return false;
}

static bool read_options(struct web_request *q, const struct jvalue *body, struct instance_options *o) {
    static const int64_t resets[] = {OFFSET_LATEST, OFFSET_EARLIEST, OFFSET_NONE};
    int format = FORMAT_BINARY, reset = -1, commits = 1, isolation = 0;
    *o = (struct instance_options){.min_bytes = -1, .timeout_ms = POLL_MS, .refresh_ms = REFRESH_MS};
    if (!read_choice(q, body, "format", "avro, jsonschema, protobuf, binary, json", &format) ||
        !read_choice(q, body, "auto.offset.reset", "latest, earliest, none", &reset) ||
        !read_choice(q, body, "auto.commit.enable", "false, true", &commits) ||
        !read_choice(q, body, "isolation.level", "read_uncommitted, read_committed", &isolation) ||
        !read_number(q, body, "responseMinBytes", -1, &o->min_bytes) ||
        !read_number(q, body, "fetch.min.bytes", -1, &o->min_bytes) ||
        !read_number(q, body, "requestWaitMs", 0, &o->timeout_ms) ||
        !read_number(q, body, "consumer.request.timeout.ms", 0, &o->timeout_ms) ||
        !read_number(q, body, "topic.metadata.refresh.interval.ms", REFRESH_LEAST_MS, &o->refresh_ms))
        return false;
    o->format = (enum web_format)format;
    o->is_reset_default = reset < 0;
    o->reset = reset < 0 ? OFFSET_LATEST : resets[reset];
    o->auto_commit = commits;
    o->read_committed = isolation;
    return true;
}

static bool is_name(struct web_request *q, const char *what, struct kstr name) {
    if (name.len > 0 && name.len <= INSTANCE_NAME_MAX) return true;
    web_refuse(q, 422, BAD_CONFIGURATION, "Invalid consumer configuration: %s must have 1 to %d bytes", what,
               INSTANCE_NAME_MAX);
    return false;
}

static struct kstr random_name(struct web_request *q) {
    uint64_t random[2] = {clock_entropy(), clock_entropy()};
    char text[GUID_TEXT];
    return kstr_of(
        arena_printf(&q->admin.arena, "rest-consumer-%s", guid_format((const uint8_t *)random, text)));
}

static void refuse_existing(struct web_request *q) {
    web_refuse(q, 409, EXISTS,
               "Consumer with specified consumer ID already exists in the specified consumer group.");
}

static void end(struct web_request *q) {
    struct creation *c = q->state;
    forward_end(c->claim, false);
    instance_leave(c->instance);
}

/* A peer that does not answer does not keep the others from creating instances. */
static void claim(struct web_request *q) {
    struct creation *c = q->state;
    struct kstr name = kstr_of(c->instance->name);
    enum forward_result result = forward_step(c->claim, q, claim);
    if (result == FORWARD_WAITS) return;
    if (result == FORWARD_FOUND || !instance_confirm(c->instance)) {
        refuse_existing(q);
        instance_leave(c->instance);
        c->instance = NULL;
        return;
    }
    json_open(&q->json, '{');
    json_str(&q->json, "instance_id", name);
    json_text(&q->json, "base_uri",
              v3_path(q, "%s/consumers/%S/instances/%S", web_base_url(q), &q->args[0], &name));
    json_close(&q->json, '}');
}

void v2_create_consumer(struct web_request *q) {
    struct instance_options o;
    struct kstr name = KSTR_NULL, host;
    int32_t port;
    struct creation *c = q->state = arena_calloc(&q->admin.arena, 1, sizeof *c);
    q->done = end;
    const struct jvalue *body = v2_begin(q) ? v2_body(q, members, true) : NULL;
    if (!body || !read_options(q, body, &o) || !web_member_text(q, body, "name", &name) ||
        !web_member_text(q, body, "id", &name))
        return;
    bool is_chosen = name.len >= 0;
    if (!is_chosen) name = random_name(q);
    if (!is_name(q, "the group", q->args[0]) || !is_name(q, "name", name)) return;
    if (ask_coordinator(&q->admin, q->args[0].s, &host, &port) == KERR_GROUP_AUTHORIZATION_FAILED) {
        web_refuse_kafka(q, q->args[0].s, KERR_GROUP_AUTHORIZATION_FAILED, KSTR_NULL);
        return;
    }
    int err = instance_add(q->services->instances, q->user, q->args[0].s, name.s, &o, &c->instance);
    if (err == OE_EXISTS) {
        refuse_existing(q);
    } else if (err) {
        web_refuse(q, 429, 0,
                   "there are too many consumer instances; delete some, or raise " CONFIG_REST
                   "consumer.instances.max and ulimit -n");
    } else {
        c->claim = forward_begin(q, FORWARD_CLAIM, c->instance->group, is_chosen ? c->instance->name : "");
        claim(q);
    }
}
