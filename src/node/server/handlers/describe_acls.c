/* DescribeAcls (AclApis): from this node's metadata, which is what it decides by. Resources are in order of
 * type and name; the reference has no order. It runs as a job, as there may be many. */
#include "node/server/handlers/handlers.h"

#include <stdlib.h>
#include <string.h>

#include "api/describe_acls.h"
#include "node/cluster/image/acls.h"
#include "node/server/network/security/access.h"

static int by_resource(const void *x, const void *y) {
    const struct acl *a = *(const struct acl *const *)x, *b = *(const struct acl *const *)y;
    int order = a->resource_type - b->resource_type;
    if (!order) order = strcmp(a->resource, b->resource);
    return order ? order : a->pattern_type - b->pattern_type;
}

static int in_order(const void *x, const void *y) {
    const struct acl *a = *(const struct acl *const *)x, *b = *(const struct acl *const *)y;
    int order = by_resource(x, y);
    if (!order) order = strcmp(a->principal, b->principal);
    if (!order) order = strcmp(a->host, b->host);
    if (!order) order = a->operation - b->operation;
    return order ? order : a->permission - b->permission;
}

/* Adds the resource of the first of n rules with those that are about it. Returns how many, or 0: no memory.
 */
static int32_t add_resource(struct request *r, const struct acl **rules, int32_t n,
                            struct describe_acls_response *out) {
    int32_t same = 1;
    while (same < n && !by_resource(&rules[0], &rules[same])) same++;
    struct describe_acls_response_describe_acls_resource *to = &out->resources[out->resources_n++];
    describe_acls_response_describe_acls_resource_init(to);
    to->resource_type = rules[0]->resource_type;
    to->resource_name = kstr_of(rules[0]->resource);
    to->pattern_type = rules[0]->pattern_type;
    to->acls = request_array(r, (size_t)same, sizeof *to->acls);
    if (!to->acls) return 0;
    for (; to->acls_n < same; to->acls_n++) {
        const struct acl *a = rules[to->acls_n];
        to->acls[to->acls_n] = (struct describe_acls_response_acl_description){
            kstr_of(a->principal), kstr_of(a->host), a->operation, a->permission};
    }
    return same;
}

/* False: no memory. */
static bool list_acls(struct request *r, const struct describe_acls_request *in,
                      struct describe_acls_response *out) {
    const struct acl_filter f = {in->resource_type_filter, in->pattern_type_filter,  in->operation,
                                 in->permission_type,      in->resource_name_filter, in->principal_filter,
                                 in->host_filter};
    int32_t n;
    const struct acl **found = acls_find(request_image(r), &f, &r->arena, &n);
    out->resources = found ? request_array(r, (size_t)n, sizeof *out->resources) : NULL;
    if (!out->resources) return false;
    if (n) qsort(found, (size_t)n, sizeof *found, in_order);
    for (int32_t at = 0, more; at < n; at += more)
        if (!(more = add_resource(r, found + at, n - at, out))) return false;
    return true;
}

void handle_describe_acls(struct request *r, const struct describe_acls_request *in) {
    if (in->resource_type_filter == ACL_UNKNOWN || in->pattern_type_filter == ACL_UNKNOWN ||
        in->operation == ACL_UNKNOWN || in->permission_type == ACL_UNKNOWN) {
        request_fail(r, "DescribeAcls with an UNKNOWN element");
        return;
    }
    struct describe_acls_response *out = request_alloc(r, sizeof *out);
    describe_acls_response_init(out);
    if (!access_on(r->node)) {
        out->error_code = KERR_SECURITY_DISABLED;
        out->error_message = KSTR("No Authorizer is configured on the broker");
    } else if (!access_cluster(r, ACL_DESCRIBE)) {
        out->error_code = KERR_CLUSTER_AUTHORIZATION_FAILED;
        out->error_message = KSTR("Request DescribeAcls needs DESCRIBE permission.");
    } else if (!list_acls(r, in, out)) {
        request_fail(r, "DescribeAcls: no memory for so many rules");
        return;
    }
    request_finish(r, out);
}
