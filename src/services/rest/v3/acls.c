/* Rights: show, grant, take away. */
#include "api/create_acls.h"
#include "api/delete_acls.h"
#include "api/describe_acls.h"
#include "client/admin/access/enforcement.h"
#include "client/admin/access/shared_grants.h"
#include "kafka/wire/acl_host.h"
#include "kafka/wire/kerr.h"
#include "services/http/lenient.h"
#include "services/rest/routes.h"
#include "services/rest/v3/v3.h"

enum { RULES_MAX = 10000 };

static void add_rule(struct web_request *q, struct kstr id, const struct acl_rule *r) {
    struct kstr resource = kstr_of(r->resource), principal = kstr_of(r->principal), host = kstr_of(r->host);
    const char *path =
        v3_path(q,
                "acls?resource_type=%s&resource_name=%S&pattern_type=%s&principal=%S&host=%S&operation=%s&"
                "permission=%s",
                acl_resource_name(r->type), &resource, acl_pattern_name(r->pattern), &principal, &host,
                acl_operation_name(r->operation), acl_permission_name(r->permission));
    v3_open(q, "KafkaAcl", id, path, "acl");
    json_text(&q->json, "resource_type", acl_resource_name(r->type));
    json_text(&q->json, "resource_name", r->resource);
    json_text(&q->json, "pattern_type", acl_pattern_name(r->pattern));
    json_text(&q->json, "principal", r->principal);
    json_text(&q->json, "host", r->host);
    json_text(&q->json, "operation", acl_operation_name(r->operation));
    json_text(&q->json, "permission", acl_permission_name(r->permission));
    json_close(&q->json, '}');
}

/* A code by its name. false: an error answer is set. */
static bool parse(struct web_request *q, const char *what, struct kstr text, const char *(*name)(int), int n,
                  int8_t *code) {
    for (int i = ACL_ANY; i < n; i++)
        if (lenient_is_name(text, i == ACL_ANY ? "ANY" : name(i))) {
            *code = (int8_t)i;
            return true;
        }
    web_refuse(q, 400, 400, "%s=%s is not known", what, text.len < 0 ? "" : text.s);
    return false;
}

/* The filter of the query; what it leaves out is ANY. */
static bool read_filter(struct web_request *q, struct acl_rule *f) {
    static const struct kstr any = {"ANY", 3};
    struct kstr type = target_value(&q->target, "resource_type"),
                pattern = target_value(&q->target, "pattern_type"),
                operation = target_value(&q->target, "operation"),
                permission = target_value(&q->target, "permission");
    f->resource = target_value(&q->target, "resource_name").s;
    f->principal = target_value(&q->target, "principal").s;
    f->host = target_value(&q->target, "host").s;
    return parse(q, "resource_type", type.len < 0 ? any : type, acl_resource_name, ACL_RESOURCES, &f->type) &&
           parse(q, "pattern_type", pattern.len < 0 ? any : pattern, acl_pattern_name, ACL_PATTERNS,
                 &f->pattern) &&
           parse(q, "operation", operation.len < 0 ? any : operation, acl_operation_name, ACL_OPERATIONS,
                 &f->operation) &&
           parse(q, "permission", permission.len < 0 ? any : permission, acl_permission_name, ACL_PERMISSIONS,
                 &f->permission);
}

void v3_acls(struct web_request *q) {
    struct describe_acls_request d;
    struct describe_acls_response r;
    struct acl_rule f;
    struct kstr id;
    if (!v3_cluster(q, &id) || !read_filter(q, &f)) return;
    describe_acls_request_init(&d);
    d.resource_type_filter = f.type;
    d.resource_name_filter = kstr_of(f.resource);
    d.pattern_type_filter = f.pattern;
    d.principal_filter = kstr_of(f.principal);
    d.host_filter = kstr_of(f.host);
    d.operation = f.operation;
    d.permission_type = f.permission;
    if (!web_call_any(q, API_DESCRIBE_ACLS, &d, &r)) return;
    if (r.error_code) {
        web_refuse_kafka(q, "rights", r.error_code, r.error_message);
        return;
    }
    v3_open_list(q, "KafkaAclList", id, "acls");
    for (int32_t i = 0; i < r.resources_n; i++)
        for (int32_t k = 0; k < r.resources[i].acls_n; k++) {
            const struct describe_acls_response_acl_description *a = &r.resources[i].acls[k];
            add_rule(q, id,
                     &(struct acl_rule){admin_cstr(&q->admin, r.resources[i].resource_name),
                                        admin_cstr(&q->admin, a->principal), admin_cstr(&q->admin, a->host),
                                        r.resources[i].resource_type, r.resources[i].pattern_type,
                                        a->operation, a->permission_type});
        }
    v3_close_list(q);
}

static bool read_rule(struct web_request *q, const struct jvalue *from,
                      struct create_acls_request_acl_creation *c) {
    struct kstr type = KSTR_NULL, pattern = KSTR_NULL, operation = KSTR_NULL, permission = KSTR_NULL;
    create_acls_request_acl_creation_init(c);
    return web_member_text(q, from, "resource_type", &type) &&
           web_member_text(q, from, "resource_name", &c->resource_name) &&
           web_member_text(q, from, "pattern_type", &pattern) &&
           web_member_text(q, from, "principal", &c->principal) &&
           web_member_text(q, from, "host", &c->host) && web_member_text(q, from, "operation", &operation) &&
           web_member_text(q, from, "permission", &permission) &&
           parse(q, "resource_type", type, acl_resource_name, ACL_RESOURCES, &c->resource_type) &&
           parse(q, "pattern_type", pattern, acl_pattern_name, ACL_PATTERNS, &c->resource_pattern_type) &&
           parse(q, "operation", operation, acl_operation_name, ACL_OPERATIONS, &c->operation) &&
           parse(q, "permission", permission, acl_permission_name, ACL_PERMISSIONS, &c->permission_type);
}

/* Not every controller checks them. */
static bool check_hosts(struct web_request *q, const struct create_acls_request *request) {
    bool has_checked_cidr = false, has_checked_other = false;
    for (int32_t i = 0; i < request->creations_n; i++) {
        struct kstr host = request->creations[i].host;
        bool is_network = acl_host_read(host, NULL) == ACL_HOST_NETWORK;
        bool *has_checked = acl_host_is_cidr(host) ? &has_checked_cidr : &has_checked_other;
        if (is_network && *has_checked) continue;
        *has_checked |= is_network;

        const char *problem = enforcement_check_host(&q->admin, host);
        if (!problem) continue;
        web_refuse_kafka(q, "grant", KERR_INVALID_REQUEST, kstr_of(problem));
        return false;
    }
    return true;
}

static void warn_of_shared_grants(struct web_request *q, const struct create_acls_request *request) {
    struct admin *a = &q->admin;
    for (int32_t i = 0; i < request->creations_n; i++) {
        const struct create_acls_request_acl_creation *added = &request->creations[i];
        const char *warning =
            shared_grant_warning(a, &(struct acl_rule){.type = added->resource_type,
                                                       .pattern = added->resource_pattern_type,
                                                       .operation = added->operation,
                                                       .permission = added->permission_type,
                                                       .resource = admin_cstr(a, added->resource_name),
                                                       .principal = admin_cstr(a, added->principal)});
        if (warning) web_warn(q, warning);
    }
}

static void create(struct web_request *q, const struct jvalue *list, size_t n) {
    struct create_acls_request c;
    struct create_acls_response r;
    create_acls_request_init(&c);
    c.creations = arena_calloc(&q->admin.arena, n, sizeof *c.creations);
    for (size_t i = 0; i < n; i++)
        if (!read_rule(q, &list[i], &c.creations[c.creations_n++])) return;
    if (!check_hosts(q, &c) || !web_call_any(q, API_CREATE_ACLS, &c, &r)) return;
    for (int32_t i = 0; i < r.results_n; i++)
        if (r.results[i].error_code) {
            web_refuse_kafka(q, "grant", r.results[i].error_code, r.results[i].error_message);
            return;
        }
    warn_of_shared_grants(q, &c);
    q->status = 201;
}

void v3_create_acl(struct web_request *q) {
    struct kstr id;
    const struct jvalue *body = web_body(q);
    if (body && v3_cluster(q, &id)) create(q, body, 1);
}

void v3_create_acls(struct web_request *q) {
    struct kstr id;
    const struct jvalue *body = web_body(q), *data = NULL;
    if (!body || !web_member_list(q, body, "data", &data) || !v3_cluster(q, &id)) return;
    size_t n = jvalue_count(data);
    if (!n || n > RULES_MAX) {
        web_refuse(q, 400, 400, "data must list 1 to %d rules", RULES_MAX);
        return;
    }
    create(q, data->items, n);
}

void v3_delete_acls(struct web_request *q) {
    struct delete_acls_request_delete_acls_filter one;
    struct delete_acls_request d;
    struct delete_acls_response r;
    struct acl_rule f;
    struct kstr id;
    static const char *const needed[] = {"resource_type", "pattern_type", "operation", "permission"};
    for (size_t i = 0; i < sizeof needed / sizeof *needed; i++)
        if (target_value(&q->target, needed[i]).len < 0) {
            web_refuse(q, 400, 400, "%s is missing; ANY matches every value", needed[i]);
            return;
        }
    if (!v3_cluster(q, &id) || !read_filter(q, &f)) return;
    delete_acls_request_init(&d);
    one = (struct delete_acls_request_delete_acls_filter){
        f.type,          kstr_of(f.resource), f.pattern,   kstr_of(f.principal),
        kstr_of(f.host), f.operation,         f.permission};
    d.filters = &one;
    d.filters_n = 1;
    if (!web_call_any(q, API_DELETE_ACLS, &d, &r)) return;
    int16_t code = r.filter_results_n == 1 ? r.filter_results[0].error_code : KERR_UNKNOWN_SERVER_ERROR;
    if (code) {
        web_refuse_kafka(q, "take away", code,
                         r.filter_results_n ? r.filter_results[0].error_message : KSTR_NULL);
        return;
    }
    json_open(&q->json, '{');
    json_open_member(&q->json, "data", '[');
    for (int32_t i = 0; i < r.filter_results[0].matching_acls_n; i++) {
        const struct delete_acls_response_delete_acls_matching_acl *m = &r.filter_results[0].matching_acls[i];
        add_rule(q, id,
                 &(struct acl_rule){admin_cstr(&q->admin, m->resource_name),
                                    admin_cstr(&q->admin, m->principal), admin_cstr(&q->admin, m->host),
                                    m->resource_type, m->pattern_type, m->operation, m->permission_type});
    }
    v3_close_list(q);
}
