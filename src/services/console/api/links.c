/* Links to other clusters (docs/reference/copies/links.md). The answers are those of
 * `ottla link … --json`. */
#include "client/admin/links.h"

#include "base/err.h"
#include "client/admin/read_only.h"
#include "kafka/wire/kerr.h"
#include "services/console/routes.h"

/* err: of links_ask or link_alter. false: an error answer is set. */
static bool is_answered(struct web_request *q, int err) {
    if (err == OE_UNSUPPORTED)
        web_refuse(q, 501, 0, "links need ottla's brokers, and this cluster has others");
    else
        admin_done(&q->admin, err);
    return !err;
}

/* ---- looking ---- */

static bool describe(struct web_request *q, const char *name, struct describe_links_response *answer) {
    if (!is_answered(q, links_ask(&q->admin, name, false, answer))) return false;
    if (answer->error_code) web_refuse_kafka(q, "links", answer->error_code, answer->error_message);
    return !answer->error_code;
}

void api_links(struct web_request *q) {
    struct describe_links_response answer;
    if (!describe(q, NULL, &answer)) return;

    json_open(&q->json, '[');
    for (int32_t i = 0; i < answer.links_n; i++) link_json(&answer.links[i], &q->json);
    json_close(&q->json, ']');
}

void api_link(struct web_request *q) {
    struct describe_links_response answer;
    if (!describe(q, q->args[0].s, &answer)) return;

    if (answer.links_n == 1)
        link_json(answer.links, &q->json);
    else
        web_refuse_kafka(q, "link", KERR_RESOURCE_NOT_FOUND, KSTR_NULL);
}

/* An empty object if the topic takes writes, or if the user may not describe the cluster. */
void api_read_only(struct web_request *q) {
    struct read_only_topics topics = read_only_ask(&q->admin);
    const struct read_only_topic *topic = read_only_find(&topics, q->args[0]);

    json_open(&q->json, '{');
    if (topic) {
        read_only_json(topic, "read_only", &q->json);
        json_text(&q->json, "why", read_only_words(&q->admin, topic));
    }
    json_close(&q->json, '}');
}

/* ---- changing ---- */

/* The body, if it has only these members. Else "topic" for "topics" would widen a verb to the whole link. */
static const struct jvalue *read_body(struct web_request *q, const char *const *members) {
    const struct jvalue *body = web_body(q);

    for (size_t i = 0; body && i < body->len; i++) {
        const char *name = jvalue_member_at(body, i)->name.text;
        const char *const *known = members;
        while (*known && strcmp(*known, name) != 0) known++;
        if (*known) continue;

        web_refuse(q, 400, 0, "this request has no member '%.100s'", name);
        return NULL;
    }
    return body;
}

static void *allocate(struct web_request *q, size_t count, size_t size) {
    void *items = arena_calloc(&q->admin.arena, count + 1, size);
    if (!items) web_refuse(q, 507, 0, "the request is too large");
    return items;
}

static void send_verb(struct web_request *q, const struct alter_link_request *request) {
    struct alter_link_response answer;
    if (!is_answered(q, link_alter(&q->admin, request, &answer))) return;

    if (answer.needs_force)
        web_refuse(
            q, 409, 0,
            "resume: the link is running. A stopped mirror may lose records when it is resumed, so name "
            "it in topics");
    else if (answer.error_code)
        web_refuse_kafka(q, link_verb_name((enum link_verb)request->verb), answer.error_code,
                         answer.error_message);
    else
        link_outcome_json(request, &answer, &q->json);
}

/* "client":{"security.protocol":"SSL",…} */
static bool read_properties(struct web_request *q, const struct jvalue *body,
                            struct alter_link_request *request) {
    const struct jvalue *client = jvalue_get(body, "client");
    if (jvalue_is_absent(client)) return true;
    if (client->kind != J_OBJECT) {
        web_refuse(q, 400, 0, "client must be an object of texts");
        return false;
    }

    request->properties = allocate(q, client->len, sizeof *request->properties);
    if (!request->properties) return false;

    request->properties_n = (int32_t)client->len;
    for (size_t i = 0; i < client->len; i++) {
        const char *name = jvalue_member_at(client, i)->name.text;
        request->properties[i] = (struct alter_link_request_property){kstr_of(name), KSTR("")};
        if (!web_member_text(q, client, name, &request->properties[i].value)) return false;
    }
    return true;
}

/* {"name":"east","from":"host:9092","topics":"orders.*","acls":false,"throttle":0,"client":{…}} */
void api_create_link(struct web_request *q) {
    static const char *const members[] = {"name", "from",     "topics", "groups",
                                          "acls", "throttle", "client", NULL};
    struct alter_link_request request;
    bool acls = false;
    link_request_init(&q->admin, LINK_VERB_CREATE, "", &request);

    const struct jvalue *body = read_body(q, members);
    if (!body || !web_member_text(q, body, "name", &request.name) ||
        !web_member_text(q, body, "from", &request.source) ||
        !web_member_text(q, body, "topics", &request.topic_pattern) ||
        !web_member_text(q, body, "groups", &request.group_pattern) ||
        !web_member_bool(q, body, "acls", &acls) ||
        !web_member_int(q, body, "throttle", 0, INT64_MAX / 2, &request.throttle) ||
        !read_properties(q, body, &request))
        return;

    request.acls = acls;
    send_verb(q, &request);
}

static bool read_topics(struct web_request *q, const struct jvalue *body,
                        struct alter_link_request *request) {
    const struct jvalue *list = NULL;
    if (!web_member_list(q, body, "topics", &list)) return false;
    if (!jvalue_get(body, "topics")) return true;

    size_t count = list ? jvalue_count(list) : 0;
    request->topics = allocate(q, count, sizeof *request->topics);
    if (!request->topics) return false;

    for (size_t i = 0; i < count; i++) {
        const char *name = jvalue_text(jvalue_item(list, i));
        if (name) request->topics[request->topics_n++] = kstr_of(name);
    }

    /* To the broker, no topic means all of them. */
    if (count && (size_t)request->topics_n == count) return true;
    web_refuse(q, 400, 0, "topics must list names; leave it out for the whole link");
    return false;
}

/* {"topics":["orders"],"execute":true}. Without "execute" nothing changes, and the answer says what would be
 * lost or cut; with it, the user has agreed to that. */
void api_change_link(struct web_request *q) {
    static const char *const members[] = {"topics", "execute", NULL};
    enum link_verb verb = LINK_VERB_PAUSE;
    while (verb < LINK_VERBS && !kstr_is(q->args[1], link_verb_name(verb))) verb++;
    if (verb == LINK_VERBS) {
        web_refuse(q, 404, 0, "a link has the verbs pause, resume, promote, failover, reverse and delete");
        return;
    }

    struct alter_link_request request;
    bool execute = false;
    link_request_init(&q->admin, verb, q->args[0].s, &request);

    const struct jvalue *body = read_body(q, members);
    if (!body || !web_member_bool(q, body, "execute", &execute) || !read_topics(q, body, &request)) return;

    /* Whoever ends a pause has not agreed to cut the stopped mirrors. */
    request.force = verb != LINK_VERB_RESUME || request.topics_n > 0;
    request.validate_only = !execute;
    send_verb(q, &request);
}
