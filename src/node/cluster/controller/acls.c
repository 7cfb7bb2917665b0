/* CreateAcls and DeleteAcls (AclControlManager, and what AclApis checks before it). Each rule of a request is
 * answered by itself; the good ones are created. One that exists already, or occurs twice in the request,
 * gets no second record. The request has already been authorized. */
#include "api/create_acls.h"
#include "api/delete_acls.h"
#include "base/hashmap.h"
#include "base/id_list.h"
#include "base/match.h"
#include "kafka/wire/acl.h"
#include "kafka/wire/acl_host.h"
#include "node/cluster/controller/links.h"
#include "node/cluster/image/acls.h"
#include "records/metadata.h"

#include <string.h>

struct api_error acls_explain_denial(const struct controller_context *x, enum acl_operation op,
                                     enum acl_resource type, struct kstr name, struct api_error usual) {
    if (!context_is_own(x, op, type, name)) return usual;
    return api_error_printf(
        x->arena, usual.code,
        "Authorization failed. ottla's services rely on this name, so it needs %s by a rule "
        "that names it: * is not enough.",
        acl_operation_name((int)op));
}

/* ---- CreateAcls ---- */

typedef struct create_acls_request_acl_creation creation;

enum { HOST_SHOWN = 100 };

/* What only filters may have; the reference fails on it, for the whole request. */
static bool is_filter(const creation *c) {
    return c->resource_type == ACL_ANY || c->resource_pattern_type == ACL_ANY ||
           c->resource_pattern_type == ACL_MATCH || c->operation == ACL_ANY || c->permission_type == ACL_ANY;
}

static bool is_known(int8_t code, int end) { return code > ACL_ANY && code < end; }

static struct api_error check(const creation *c, struct arena *a) {
    const char *unknown = !is_known(c->resource_type, ACL_RESOURCES)          ? "resourceType"
                          : !is_known(c->resource_pattern_type, ACL_PATTERNS) ? "patternType"
                          : !is_known(c->operation, ACL_OPERATIONS)           ? "operation"
                          : !is_known(c->permission_type, ACL_PERMISSIONS)    ? "permissionType"
                                                                              : NULL;
    if (c->resource_type == ACL_CLUSTER && !kstr_is(c->resource_name, ACL_CLUSTER_NAME))
        return (struct api_error){KERR_INVALID_REQUEST,
                                  "The only valid name for the CLUSTER resource is " ACL_CLUSTER_NAME};
    if (!c->resource_name.len) return (struct api_error){KERR_INVALID_REQUEST, "Invalid empty resource name"};
    if (unknown) return api_error_printf(a, KERR_INVALID_REQUEST, "Invalid %s UNKNOWN", unknown);
    if (kstr_has_nul(c->resource_name) || kstr_has_nul(c->principal) ||
        kstr_has_nul(c->host)) /* ours: texts end with one */
        return (struct api_error){KERR_INVALID_REQUEST, "Names must not have a NUL"};
    if (!c->principal.len || !memchr(c->principal.s, ':', (size_t)c->principal.len))
        return api_error_printf(a, KERR_INVALID_REQUEST,
                                "Could not parse principal from `%.*s` (no colon is present separating the "
                                "principal type from the principal name)",
                                c->principal.len, c->principal.s);

    if (acl_host_is_malformed(c->host))
        return api_error_printf(a, KERR_INVALID_REQUEST,
                                "No client can have the host '%.*s': " ACL_HOST_EXPECTED,
                                c->host.len < HOST_SHOWN ? c->host.len : HOST_SHOWN, c->host.s);
    return API_OK;
}

/* -1: there is none. A controller's registration may outlive it, so only those of the voters count. */
static int32_t find_node_without_networks(const struct image *i, const struct controller_context *x,
                                          bool is_cidr) {
    for (int32_t k = 0; k < image_controllers_n(i); k++) {
        const struct controller_node *node = image_controller_at(i, k);
        if (id_list_has(x->voters, x->voters_n, node->id) &&
            !acls_apply_networks(node->features, node->features_n, is_cidr))
            return node->id;
    }
    return acls_find_broker_without_networks(i, -1, is_cidr);
}

static struct api_error check_new(const struct controller *c, const struct controller_context *x,
                                  const creation *in) {
    struct api_error error = check(in, x->arena);
    if (api_failed(error) || acl_host_read(in->host, NULL) != ACL_HOST_NETWORK) return error;

    int32_t node = find_node_without_networks(c->image, x, acl_host_is_cidr(in->host));
    if (node < 0) return API_OK;
    return api_error_printf(
        x->arena, KERR_INVALID_REQUEST,
        "Node %d runs Apache Kafka or an older ottla, which would ignore a rule for the host "
        "%.*s. Upgrade it first, or add a rule for each address, with IPv6 written in full.",
        node, in->host.len, in->host.s);
}

static struct kbytes key_of(const creation *in, struct arena *a) {
    struct acl_filter exact = {in->resource_type, in->resource_pattern_type,
                               in->operation,     in->permission_type,
                               in->resource_name, in->principal,
                               in->host};
    return acl_key(&exact, a);
}

/* link: the id of the link that copies it, or NULL. */
static void add_record(struct controller *c, const creation *in, const struct uuid *link,
                       struct record_list *records) {
    struct access_control_entry_record rec = {.id = uuid_random(&c->random),
                                              .resource_type = in->resource_type,
                                              .resource_name = in->resource_name,
                                              .pattern_type = in->resource_pattern_type,
                                              .principal = in->principal,
                                              .host = in->host,
                                              .operation = in->operation,
                                              .permission_type = in->permission_type};
    if (link) memcpy(rec.id.b, link->b, LINK_MARK_BYTES);
    record_add_access_control_entry(records, 0, &rec);
}

/* The same unless it exists. False: no memory. */
static bool create(struct controller *c, const creation *in, const struct uuid *link, struct hashmap *seen,
                   struct arena *a, struct record_list *records) {
    struct kbytes key = key_of(in, a);
    if (!key.p) return false;
    if (pmap_get(&c->image->acls_by_rule, key.p, (size_t)key.len) ||
        hashmap_put(seen, key.p, (size_t)key.len, seen))
        return true;
    add_record(c, in, link, records);
    return true;
}

void controller_create_acls(struct controller *c, const struct controller_context *x,
                            const struct create_acls_request *request, struct create_acls_response *response,
                            struct record_list *records) {
    struct hashmap seen;
    bool filters = false, room = true;
    create_acls_response_init(response);
    records->atomic = true;
    response->results = arena_calloc(x->arena, (size_t)request->creations_n + 1, sizeof *response->results);
    if (!response->results) return; /* the server's limit of memory: nothing was done */
    for (int32_t i = 0; i < request->creations_n; i++) filters |= is_filter(&request->creations[i]);
    hashmap_init(&seen, random_u64(&c->random));
    for (int32_t i = 0; i < request->creations_n; i++) {
        const creation *in = &request->creations[i];
        struct create_acls_response_acl_creation_result *to = &response->results[response->results_n++];
        struct api_error error =
            filters ? (struct api_error){KERR_UNKNOWN_SERVER_ERROR, NULL} : check_new(c, x, in);
        create_acls_response_acl_creation_result_init(to);
        if (!api_failed(error))
            room = room && create(c, in, NULL, &seen, x->arena, records);
        else
            *to = (struct create_acls_response_acl_creation_result){error.code, kstr_of(error.message)};
    }
    hashmap_free(&seen);
    if (room && !records->failed && records->n <= MAX_RECORDS_PER_OP) return;
    struct api_error all =
        room && !records->failed ? API_EXCESSIVE : (struct api_error){KERR_UNKNOWN_SERVER_ERROR, NULL};
    record_list_truncate(records, 0);
    for (int32_t i = 0; i < response->results_n; i++)
        if (!response->results[i].error_code)
            response->results[i] =
                (struct create_acls_response_acl_creation_result){all.code, kstr_of(all.message)};
}

/* ---- DeleteAcls ---- */

typedef struct delete_acls_response_delete_acls_filter_result filter_result;

static struct api_error check_filter(const struct acl_filter *f) {
    if (f->type >= ACL_RESOURCES || f->type < 0 || f->pattern >= ACL_PATTERNS || f->pattern < 0)
        return (struct api_error){KERR_INVALID_REQUEST, "Unknown patternFilter."};
    if (f->operation >= ACL_OPERATIONS || f->operation < 0 || f->permission >= ACL_PERMISSIONS ||
        f->permission < 0)
        return (struct api_error){KERR_INVALID_REQUEST, "Unknown entryFilter."};
    return API_OK;
}

static void answer(filter_result *to, struct api_error error) {
    delete_acls_response_delete_acls_filter_result_init(to);
    to->error_code = error.code;
    to->error_message = kstr_of(error.message);
}

/* Adds the records of what no earlier filter has found. The response gets copies, because it is sent after
 * the commit that frees the rules. False: no memory. */
static bool delete (const struct image *i, const struct acl_filter *f, struct hashmap *seen, struct arena *a,
                    filter_result *to, struct record_list *records) {
    int32_t n;
    const struct acl **found = acls_find(i, f, a, &n);
    to->matching_acls = found ? arena_calloc(a, (size_t)n + 1, sizeof *to->matching_acls) : NULL;
    if (!to->matching_acls) return false;
    for (; to->matching_acls_n < n; to->matching_acls_n++) {
        const struct acl *one = found[to->matching_acls_n];
        struct delete_acls_response_delete_acls_matching_acl *m = &to->matching_acls[to->matching_acls_n];
        delete_acls_response_delete_acls_matching_acl_init(m);
        m->error_message = KSTR_NULL;
        m->resource_type = one->resource_type;
        m->resource_name = kstr_of(arena_strndup(a, one->resource, strlen(one->resource)));
        m->pattern_type = one->pattern_type;
        m->principal = kstr_of(arena_strndup(a, one->principal, strlen(one->principal)));
        m->host = kstr_of(arena_strndup(a, one->host, strlen(one->host)));
        m->operation = one->operation;
        m->permission_type = one->permission;
        if (!m->resource_name.s || !m->principal.s || !m->host.s) return false;

        if (hashmap_put(seen, one->id.b, sizeof one->id.b, seen)) continue;
        record_add_remove_access_control_entry(records, 0,
                                               &(struct remove_access_control_entry_record){.id = one->id});
        if (records->n > MAX_RECORDS_PER_OP) return true;
    }
    return true;
}

void controller_delete_acls(struct controller *c, const struct controller_context *x,
                            const struct delete_acls_request *request, struct delete_acls_response *response,
                            struct record_list *records) {
    struct hashmap seen;
    bool room = true;
    delete_acls_response_init(response);
    records->atomic = true;
    response->filter_results =
        arena_calloc(x->arena, (size_t)request->filters_n + 1, sizeof *response->filter_results);
    if (!response->filter_results) return;
    hashmap_init(&seen, random_u64(&c->random));
    for (int32_t i = 0; i < request->filters_n; i++) {
        const struct delete_acls_request_delete_acls_filter *in = &request->filters[i];
        struct acl_filter f = {in->resource_type_filter, in->pattern_type_filter,  in->operation,
                               in->permission_type,      in->resource_name_filter, in->principal_filter,
                               in->host_filter};
        filter_result *to = &response->filter_results[response->filter_results_n++];
        answer(to, check_filter(&f));
        if (!to->error_code && room && records->n <= MAX_RECORDS_PER_OP)
            room = delete (c->image, &f, &seen, x->arena, to, records);
    }
    hashmap_free(&seen);
    if (room && !records->failed && records->n <= MAX_RECORDS_PER_OP) return;
    struct api_error all = {KERR_UNKNOWN_SERVER_ERROR, NULL};
    if (room && !records->failed) /* a part of the deletions would easily be taken for the whole */
        all = (struct api_error){KERR_INVALID_REQUEST,
                                 "Cannot remove more than 10000 acls in a single delete operation."};
    record_list_truncate(records, 0);
    for (int32_t i = 0; i < response->filter_results_n; i++) answer(&response->filter_results[i], all);
}

/* ---- the ACLs of a link ---- */

static creation creation_of(const struct alter_mirrors_request_acl *acl) {
    return (creation){.resource_type = acl->resource_type,
                      .resource_name = acl->resource_name,
                      .resource_pattern_type = acl->pattern_type,
                      .principal = acl->principal,
                      .host = acl->host,
                      .operation = acl->operation,
                      .permission_type = acl->permission_type};
}

static bool batch_is_full(struct link_step *s) {
    if (s->records->n >= s->c->config.max_partitions_per_batch) s->response->more = true;
    return s->response->more;
}

/* Creates the missing ACLs that have this permission. */
static void copy_missing(struct link_step *s, int8_t permission, struct hashmap *created) {
    const struct alter_mirrors_request *q = s->request;

    for (int32_t k = 0; k < q->acls_n && !batch_is_full(s); k++) {
        creation in = creation_of(&q->acls[k]);
        if (in.permission_type != permission || api_failed(check(&in, s->x->arena))) continue;
        if (!create(s->c, &in, &q->link_id, created, s->x->arena, s->records)) s->records->failed = true;
    }
}

/* Deletes the link's ACLs that have this permission and are not wanted any more. */
static void delete_revoked(struct link_step *s, int8_t permission, const struct hashmap *wanted) {
    pmap_each (const struct acl, acl, &s->c->image->acls) {
        if (acl->permission != permission || !link_has_marked(&s->request->link_id, &acl->id)) continue;
        if (hashmap_get(wanted, acl->key, acl->key_len) || batch_is_full(s)) continue;
        record_add_remove_access_control_entry(s->records, 0,
                                               &(struct remove_access_control_entry_record){.id = acl->id});
    }
}

/* A rule that CreateAcls would refuse, such as a vendor's, is left out: it must not hold up a revocation. */
struct api_error acls_set_for_link(struct link_step *s) {
    const struct alter_mirrors_request *q = s->request;
    struct hashmap wanted, created;
    hashmap_init(&wanted, s->c->config.seed);
    hashmap_init(&created, s->c->config.seed);

    for (int32_t k = 0; k < q->acls_n; k++) {
        creation in = creation_of(&q->acls[k]);
        struct kbytes key = key_of(&in, s->x->arena);
        if (key.p)
            hashmap_put(&wanted, key.p, (size_t)key.len, &wanted);
        else
            s->records->failed = true;
    }

    /* If it takes several batches, nobody has more rights in between than before or after. */
    copy_missing(s, ACL_DENY, &created);
    delete_revoked(s, ACL_ALLOW, &wanted);
    copy_missing(s, ACL_ALLOW, &created);
    delete_revoked(s, ACL_DENY, &wanted);

    hashmap_free(&wanted);
    hashmap_free(&created);
    return API_OK;
}

void acls_adopt_for_link(struct link_step *s) {
    const struct alter_mirrors_request *q = s->request;
    struct hashmap seen;
    hashmap_init(&seen, s->c->config.seed);

    for (int32_t k = 0; k < q->acls_n && !batch_is_full(s); k++) {
        creation in = creation_of(&q->acls[k]);
        if (api_failed(check(&in, s->x->arena))) continue;

        struct kbytes key = key_of(&in, s->x->arena);
        if (!key.p) s->records->failed = true;
        const struct acl *acl = key.p ? pmap_get(&s->c->image->acls_by_rule, key.p, (size_t)key.len) : NULL;
        if (!acl || link_has_marked(&q->link_id, &acl->id)) continue;
        if (hashmap_put(&seen, key.p, (size_t)key.len, &seen)) continue;

        /* The mark is part of the id, so the ACL is replaced. In one batch, no client notices that. */
        s->records->atomic = true;
        record_add_remove_access_control_entry(s->records, 0,
                                               &(struct remove_access_control_entry_record){.id = acl->id});
        add_record(s->c, &in, &q->link_id, s->records);
    }
    hashmap_free(&seen);
}
