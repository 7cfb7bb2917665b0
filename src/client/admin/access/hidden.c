/* DescribeCauses reports a user's rights on one name, and logs no denial. To save requests when there are
 * many topics, those that Metadata lists are not asked about. */
#include "client/admin/access/hidden.h"

#include "api/describe_causes.h"
#include "base/hashmap.h"
#include "base/io/clock.h"
#include "kafka/security/own_names.h"

enum { TIMEOUT_MS = 2000, MEMORY_MAX = 256 << 20, MANY_TOPICS = 32 };

struct check {
    struct admin *admin;
    struct arena arena;
    struct hashmap listed; /* names of topics that the user may describe */
    bool is_pointless;     /* the cluster has no ACLs, or does not report rights */
};

static int send_request(struct check *check, int16_t key, const void *request, void *response) {
    struct admin *admin = check->admin;
    struct client_call call = {.key = key, .request = request, .response = response, .arena = &check->arena};
    call.timeout_ms = admin->timeout_ms && admin->timeout_ms < TIMEOUT_MS ? admin->timeout_ms : TIMEOUT_MS;
    return client_do(admin->client, &call);
}

static void list_topics(struct check *check) {
    struct metadata_response all;
    if (send_request(check, API_METADATA, &(struct metadata_request){.topics_n = -1}, &all)) return;

    for (int32_t i = 0; i < all.topics_n; i++) {
        struct kstr name = all.topics[i].name;
        if (name.len > 0) hashmap_put(&check->listed, name.s, (size_t)name.len, check);
    }
}

static bool ask_lacks_right(struct check *check, enum acl_operation operation, enum acl_resource type,
                            struct kstr name) {
    if (check->is_pointless) return false;

    struct describe_causes_request request;
    struct describe_causes_response response;
    describe_causes_request_init(&request);
    request.rights_on.resource_type = (int8_t)type;
    request.rights_on.name = name;

    check->is_pointless = send_request(check, API_DESCRIBE_CAUSES, &request, &response) ||
                          response.authorized_operations < 0 || response.ownership == OWNERSHIP_NO_AUTHORIZER;
    return !check->is_pointless && !(response.authorized_operations & 1 << operation);
}

int32_t hidden_move_last(struct admin *admin, enum acl_resource type, struct kstr *names, int32_t n) {
    struct check check = {admin};
    arena_init(&check.arena, MEMORY_MAX);
    hashmap_init(&check.listed, clock_entropy());

    int32_t kept = 0;
    for (int32_t i = 0; i < n; i++) {
        /* The first answer has shown whether the cluster reports rights at all. */
        if (i == 1 && type == ACL_TOPIC && n >= MANY_TOPICS && !check.is_pointless) list_topics(&check);

        struct kstr name = names[i];
        bool is_listed = hashmap_get(&check.listed, name.s, (size_t)name.len);
        if (!is_listed && ask_lacks_right(&check, ACL_DESCRIBE, type, name)) continue;
        names[i] = names[kept];
        names[kept++] = name;
    }

    hashmap_free(&check.listed);
    arena_free(&check.arena);
    return kept;
}

bool hidden_on_cluster(struct admin *admin, enum acl_operation operation) {
    struct check check = {admin};
    arena_init(&check.arena, MEMORY_MAX);
    bool lacks_right = ask_lacks_right(&check, operation, ACL_CLUSTER, KSTR(ACL_CLUSTER_NAME));
    arena_free(&check.arena);
    return lacks_right;
}

void hidden_log_denial(struct admin *admin, const char *topic) {
    struct check check = {admin};
    arena_init(&check.arena, MEMORY_MAX);

    struct metadata_request_metadata_request_topic named = {.name = kstr_of(topic)};
    struct metadata_response ignored;
    send_request(&check, API_METADATA, &(struct metadata_request){.topics = &named, .topics_n = 1}, &ignored);
    arena_free(&check.arena);
}
