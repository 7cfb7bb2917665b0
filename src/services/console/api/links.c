/* Links to other clusters (docs/links.md). The answers are those of `ottla link … --json`. */
#include "client/admin/links.h"

#include "base/err.h"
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

/* ---- changing ---- */

static void *allocate(struct web_request *q, size_t count, size_t size) {
    void *items = arena_calloc(&q->admin.arena, count + 1, size);
    if (!items) web_refuse(q, 507, 0, "the request is too large");
    return items;
}

static void send_verb(struct web_request *q, const struct alter_link_request *request) {
    struct alter_link_response answer;
    if (!is_answered(q, link_alter(&q->admin, request, &answer))) return;

    if (answer.error_code)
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

/* {"name":"east","from":"host:9092","topics":"orders.*","groups":null,"acls":false,"client":{…}} */
void api_create_link(struct web_request *q) {
    struct alter_link_request request;
    bool acls = false;
    link_request_init(&q->admin, LINK_VERB_CREATE, "", &request);

    const struct jvalue *body = web_body(q);
    if (!body || !web_member_text(q, body, "name", &request.name) ||
        !web_member_text(q, body, "from", &request.source) ||
        !web_member_text(q, body, "topics", &request.topic_pattern) ||
        !web_member_text(q, body, "groups", &request.group_pattern) ||
        !web_member_bool(q, body, "acls", &acls) || !read_properties(q, body, &request))
        return;

    request.acls = acls;
    send_verb(q, &request);
}

static bool read_topics(struct web_request *q, const struct jvalue *body,
                        struct alter_link_request *request) {
    const struct jvalue *list = NULL;
    if (!web_member_list(q, body, "topics", &list)) return false;
    if (!list) return true;

    size_t count = jvalue_count(list);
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
    enum link_verb verb = LINK_VERB_PAUSE;
    while (verb < LINK_VERBS && !kstr_is(q->args[1], link_verb_name(verb))) verb++;
    if (verb == LINK_VERBS) {
        web_refuse(q, 404, 0, "a link has the verbs pause, resume, promote, failover, reverse and delete");
        return;
    }

    struct alter_link_request request;
    bool execute = false;
    link_request_init(&q->admin, verb, q->args[0].s, &request);

    const struct jvalue *body = web_body(q);
    if (!body || !web_member_bool(q, body, "execute", &execute) || !read_topics(q, body, &request)) return;

    request.validate_only = !execute;
    request.force = true;
    send_verb(q, &request);
}
