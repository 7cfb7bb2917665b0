/* Chooses the source's ACLs whose pattern matches a mirrored topic or a copied group. The controller knows
 * which ACLs the link has created, and deletes those of them that are no longer chosen. */
#include "api/describe_acls.h"
#include "base/search.h"
#include "node/server/links/work.h"
#include "node/server/node.h"

typedef struct describe_acls_response_describe_acls_resource described_resource;

static bool matches_topic(const struct work *w, struct kstr name, bool is_prefix) {
    if (!is_prefix) return kstr_is(name, "*") ? w->topics_n > 0 : work_topic(w, name) != NULL;

    int at = lower_bound(i, w->topics_n, kstr_compare(linked_name(&w->topics[i]), name) < 0);
    return at < w->topics_n && w->topics[at].topic->name_len >= name.len &&
           !memcmp(w->topics[at].topic->name, name.s, (size_t)name.len);
}

static bool has_acl_for_prefix(const struct image *image, struct kstr prefix) {
    pmap_each (const struct acl, acl, &image->acls)
        if (acl->resource_type == ACL_GROUP && acl->pattern_type == ACL_PREFIXED &&
            kstr_is(prefix, acl->resource))
            return true;
    return false;
}

/* A group need not have committed yet. And a prefix that was copied stays while the source has it: its groups
 * may be missing only because their coordinator is. */
static bool matches_group(const struct work *w, struct kstr name, bool is_prefix) {
    if (pattern_chooses(w->group_pattern, name)) return true;
    if (!is_prefix) return kstr_is(name, "*");
    return groups_have_prefix(w->groups, name) || has_acl_for_prefix(w->image, name);
}

static bool is_chosen(const struct work *w, const described_resource *resource) {
    bool is_prefix = resource->pattern_type == ACL_PREFIXED;
    if (resource->resource_name.len <= 0 || (!is_prefix && resource->pattern_type != ACL_LITERAL))
        return false;

    if (resource->resource_type == ACL_TOPIC) return matches_topic(w, resource->resource_name, is_prefix);
    return resource->resource_type == ACL_GROUP && matches_group(w, resource->resource_name, is_prefix);
}

static uint64_t digest_of(const struct alter_mirrors_request_acl *acl, uint64_t seed) {
    const int8_t codes[] = {acl->resource_type, acl->pattern_type, acl->operation, acl->permission_type};
    uint64_t digest = hash_bytes(codes, sizeof codes, seed);
    digest = hash_bytes(acl->resource_name.s, (size_t)acl->resource_name.len, digest);
    digest = hash_bytes(acl->principal.s, (size_t)acl->principal.len, digest);
    return hash_bytes(acl->host.s, (size_t)acl->host.len, digest);
}

bool acls_sync(struct work *w, uint64_t *copied) {
    const struct describe_acls_request all = {.resource_type_filter = ACL_ANY,
                                              .resource_name_filter = KSTR_NULL,
                                              .pattern_type_filter = ACL_ANY,
                                              .principal_filter = KSTR_NULL,
                                              .host_filter = KSTR_NULL,
                                              .operation = ACL_ANY,
                                              .permission_type = ACL_ANY};
    const struct describe_acls_response *r = work_ask_source(w, API_DESCRIBE_ACLS, &all);
    if (!r) return false;
    if (r->error_code == KERR_SECURITY_DISABLED) return true; /* it has no authorizer, and so no ACLs */
    if (r->error_code)
        return work_fail(w, r->error_code, "The source does not return its ACLs: %s.",
                         kerr_name(r->error_code));

    VEC(struct alter_mirrors_request_acl) chosen = {0};
    uint64_t digest = 1; /* a sum, because the source's order may change */
    for (const described_resource *resource = r->resources; resource < r->resources + r->resources_n;
         resource++) {
        if (!is_chosen(w, resource)) continue;

        for (int32_t i = 0; i < resource->acls_n; i++) {
            const struct describe_acls_response_acl_description *acl = &resource->acls[i];
            vec_push(&chosen, (struct alter_mirrors_request_acl){.resource_type = resource->resource_type,
                                                                 .resource_name = resource->resource_name,
                                                                 .pattern_type = resource->pattern_type,
                                                                 .principal = acl->principal,
                                                                 .host = acl->host,
                                                                 .operation = acl->operation,
                                                                 .permission_type = acl->permission_type});
            digest += digest_of(&chosen.at[chosen.n - 1], w->task->node->seed);
        }
    }

    struct alter_mirrors_request *q = change_begin(w, MIRRORS_SET_ACLS, -1);
    q->acls = chosen.at;
    q->acls_n = chosen.n;
    bool done = digest == *copied || change_send(w, q);
    *copied = done ? digest : 0;
    vec_free(&chosen);
    return done;
}
