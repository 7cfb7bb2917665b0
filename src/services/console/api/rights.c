/* What the user may not do with a resource, by the authorized operations that the cluster tells (KIP-430).
 * The pages disable actions by it, so an operation is called denied only if the cluster has said so. */
#include "api/describe_cluster.h"
#include "api/describe_groups.h"
#include "client/admin/send.h"
#include "data/subjects/subject.h"
#include "kafka/wire/acl.h"
#include "kafka/wire/kerr.h"
#include "services/console/routes.h"

enum {
    NOT_TOLD = -1, /* has the bits of all operations */
    /* The cluster tells nothing to a user without Describe. Each of the others would have implied it. */
    WITHOUT_DESCRIBE =
        ~(1 << ACL_DESCRIBE | 1 << ACL_READ | 1 << ACL_WRITE | 1 << ACL_DELETE | 1 << ACL_ALTER),
};

static const struct {
    enum acl_operation operation;
    const char *name;
} operations[] = {
    {ACL_READ, "Read"},
    {ACL_WRITE, "Write"},
    {ACL_CREATE, "Create"},
    {ACL_DELETE, "Delete"},
    {ACL_ALTER, "Alter"},
    {ACL_DESCRIBE, "Describe"},
    {ACL_DESCRIBE_CONFIGS, "DescribeConfigs"},
    {ACL_ALTER_CONFIGS, "AlterConfigs"},
};

/* Kafka omits the operations by INT32_MIN. */
static int32_t if_told(int32_t authorized) { return authorized < 0 ? NOT_TOLD : authorized; }

static int32_t allowed_on_cluster(struct admin *a) {
    struct describe_cluster_request request;
    struct describe_cluster_response answer;
    describe_cluster_request_init(&request);
    request.include_cluster_authorized_operations = true;

    if (admin_send(a, API_DESCRIBE_CLUSTER, &request, &answer) || answer.error_code) return NOT_TOLD;
    if (!answer.cluster_authorized_operations) return WITHOUT_DESCRIBE;
    return if_told(answer.cluster_authorized_operations);
}

static int32_t allowed_on_topic(struct admin *a, struct kstr name) {
    struct metadata_request_metadata_request_topic topic = {.name = name};
    struct metadata_request request = {
        .topics = &topic, .topics_n = 1, .include_topic_authorized_operations = true};
    struct metadata_response answer;

    if (admin_send(a, API_METADATA, &request, &answer) || answer.topics_n != 1) return NOT_TOLD;
    if (answer.topics->error_code == KERR_TOPIC_AUTHORIZATION_FAILED) return WITHOUT_DESCRIBE;
    return if_told(answer.topics->topic_authorized_operations);
}

/* Up to version 5, a group of any other kind than classic is described as dead, with its operations. */
static int32_t allowed_on_group(struct admin *a, struct kstr name) {
    struct describe_groups_request request = {
        .groups = &name, .groups_n = 1, .include_authorized_operations = true};
    struct describe_groups_response answer;
    struct client_call call = {.key = API_DESCRIBE_GROUPS,
                               .at_most = 5,
                               .target = CLIENT_GROUP,
                               .name = name.s,
                               .request = &request,
                               .response = &answer,
                               .arena = &a->arena};

    if (client_do(a->client, &call))
        return client_refusal(a->client) == KERR_GROUP_AUTHORIZATION_FAILED ? WITHOUT_DESCRIBE : NOT_TOLD;
    if (answer.groups_n != 1 || answer.groups->error_code) return NOT_TOLD;
    return if_told(answer.groups->authorized_operations);
}

static void answer_denied(struct web_request *q, enum acl_resource type, const char *words, struct kstr name,
                          int32_t allowed) {
    struct json *j = &q->json;
    uint32_t denied = acl_supported(type) & ~(uint32_t)allowed;

    json_open(j, '{');
    json_text(j, "resource", arena_printf(&q->admin.arena, "%s%.*s", words, name.len, name.s));
    json_open_member(j, "denied", '[');
    for (size_t i = 0; i < sizeof operations / sizeof *operations; i++)
        if (denied & 1U << operations[i].operation) json_text(j, NULL, operations[i].name);
    json_close(j, ']');
    json_close(j, '}');
}

void api_rights(struct web_request *q) {
    struct kstr kind = q->args[0], name = target_value(&q->target, "name");

    /* A subject has the ACLs of its topic. */
    if (kstr_is(kind, "subject") && name.len > 0) {
        size_t len;
        name.s = subject_topic(name.s, &len);
        name.len = (int32_t)len;
        kind = KSTR("topic");
    }

    if (kstr_is(kind, "cluster"))
        answer_denied(q, ACL_CLUSTER, "the cluster", KSTR(""), allowed_on_cluster(&q->admin));
    else if (kstr_is(kind, "topic") && name.len > 0)
        answer_denied(q, ACL_TOPIC, "the topic ", name, allowed_on_topic(&q->admin, name));
    else if (kstr_is(kind, "group") && name.len > 0)
        answer_denied(q, ACL_GROUP, "the group ", name, allowed_on_group(&q->admin, name));
    else
        web_refuse(q, 400, 0, "ask for the cluster, or for a topic, group or subject with ?name=");
}
