#include "services/rest/v3/v3.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/io/net/http_client.h"
#include "kafka/security/own_names.h"
#include "kafka/wire/kerr.h"
#include "services/http/lenient.h"

enum { PATH_MAX_BYTES = 64 << 10 };

/* ---- addresses ---- */

const char *v3_path(struct web_request *q, const char *format, ...) {
    struct strbuf b;
    va_list args;
    strbuf_init(&b, PATH_MAX_BYTES);
    va_start(args, format);
    for (const char *p = format; *p; p++) {
        size_t n = strcspn(p, "%");
        strbuf_add(&b, p, n);
        p += n;
        if (!*p) break;
        switch (*++p) {
        case 'S': {
            const struct kstr *text = va_arg(args, const struct kstr *);
            if (text->len > 0) url_add_encoded(&b, text->s, (size_t)text->len, "");
            break;
        }
        case 'R': {
            const struct kstr *raw = va_arg(args, const struct kstr *);
            strbuf_add(&b, raw->s, (size_t)raw->len);
            break;
        }
        case 'd': strbuf_addf(&b, "%d", va_arg(args, int)); break;
        default: strbuf_adds(&b, va_arg(args, const char *)); break;
        }
    }
    va_end(args);
    const char *copy = arena_strndup(&q->admin.arena, strbuf_str(&b), b.len);
    strbuf_free(&b);
    return copy ? copy : "";
}

static void add_address(struct web_request *q, const char *key, struct kstr cluster, const char *path) {
    json_text(&q->json, key,
              v3_path(q, "%s/v3/clusters/%S%s%s", web_base_url(q), &cluster, *path ? "/" : "", path));
}

/* ---- objects ---- */

void v3_open(struct web_request *q, const char *kind, struct kstr cluster, const char *path,
             const char *name) {
    struct json *j = &q->json;
    json_open(j, '{');
    json_text(j, "kind", kind);
    json_open_member(j, "metadata", '{');
    add_address(q, "self", cluster, path);
    const char *whole = arena_printf(&q->admin.arena, "crn:///kafka=%.*s%s%s", cluster.len, cluster.s,
                                     *name ? "/" : "", name);
    json_text(j, "resource_name", whole);
    json_close(j, '}');
    json_str(j, "cluster_id", cluster);
}

void v3_open_list(struct web_request *q, const char *kind, struct kstr cluster, const char *path) {
    struct json *j = &q->json;
    json_open(j, '{');
    json_text(j, "kind", kind);
    json_open_member(j, "metadata", '{');
    add_address(q, "self", cluster, path);
    json_nil(j, "next");
    json_close(j, '}');
    json_open_member(j, "data", '[');
}

void v3_close_list(struct web_request *q) {
    json_close(&q->json, ']');
    json_close(&q->json, '}');
}

void v3_related(struct web_request *q, const char *key, struct kstr cluster, const char *path) {
    json_open_member(&q->json, key, '{');
    add_address(q, "related", cluster, path);
    json_close(&q->json, '}');
}

/* ---- the cluster ---- */

/* n: 0 no topic, 1 that one, -1 all */
static bool ask_metadata(struct web_request *q, const struct kstr *topic, int32_t n,
                         struct metadata_response *r) {
    struct metadata_request_metadata_request_topic one = {.name = topic ? *topic : KSTR("")};
    struct metadata_request m = {.topics = &one, .topics_n = n, .allow_auto_topic_creation = false};
    return web_call_any(q, API_METADATA, &m, r);
}

static bool check_cluster(struct web_request *q, struct kstr id) {
    if (kstr_equal(id, q->args[0])) return true;
    web_refuse(q, 404, 404, "this is cluster %.*s; there is no other one here", id.len, id.s);
    return false;
}

bool v3_cluster(struct web_request *q, struct kstr *id) {
    struct metadata_response r;
    if (!ask_metadata(q, NULL, 0, &r)) return false;
    *id = r.cluster_id;
    return check_cluster(q, *id);
}

bool v3_cluster_and_topic(struct web_request *q, struct kstr topic, struct metadata_response *r) {
    return ask_metadata(q, &topic, 1, r) && check_cluster(q, r->cluster_id);
}

bool v3_check_topic(struct web_request *q, struct kstr topic, const struct metadata_response *r) {
    int16_t code = r->topics_n == 1 ? r->topics[0].error_code : KERR_UNKNOWN_TOPIC_OR_PARTITION;
    /* a topic without a leader is there all the same */
    if (!code || code == KERR_LEADER_NOT_AVAILABLE) return true;
    web_refuse_kafka(q, topic.s, code, KSTR_NULL);
    return false;
}

bool v3_metadata(struct web_request *q, struct kstr topic, struct metadata_response *r) {
    if (topic.len < 0) return ask_metadata(q, NULL, -1, r);
    return ask_metadata(q, &topic, 1, r) && v3_check_topic(q, topic, r);
}

const char *v3_why_stray(struct web_request *q, const struct jvalue *object, const char *known) {
    const char *name = lenient_stray_member(object, known);
    if (!name) return NULL;
    return arena_printf(&q->admin.arena, "Unrecognized field \"%.200s\" (known: %s)", name, known)
               ?: "Unrecognized field";
}

bool v3_check_members(struct web_request *q, const struct jvalue *object, const char *known) {
    const char *why = v3_why_stray(q, object, known);
    if (why) web_refuse(q, 422, 0, "%s", why);
    return !why;
}

bool v3_may_change(struct web_request *q, struct kstr topic) {
    const char *holds = internal_topic_holds(topic.s, topic.len);
    bool deletes_or_grows =
        q->method != WEB_POST && kstr_is(q->target.parts[q->target.parts_n - 2], "topics");
    bool is_guarded = topic_is_guarded(topic.s, topic.len) || (holds && deletes_or_grows);
    if (!is_guarded || kstr_is(target_value(&q->target, "force"), "true")) return true;

    web_refuse(q, 409, 0, "%s is internal: it holds %s. If you are sure, repeat the request with ?force=true",
               topic.s, holds);
    return false;
}
