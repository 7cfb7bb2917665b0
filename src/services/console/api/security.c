/* Users with a password of the cluster, and quotas: show and change. And what the ACLs allow a user. */
#include <math.h>

#include "api/alter_client_quotas.h"
#include "api/describe_client_quotas.h"
#include "api/describe_user_scram_credentials.h"
#include "base/io/net/socket.h"
#include "client/admin/access/acls.h"
#include "client/admin/access/users.h"
#include "kafka/wire/kerr.h"
#include "services/console/routes.h"

enum { PARTS = 8, QUOTAS = 32 };

/* ---- users ---- */

/* user null: all of them */
static bool ask_users(struct web_request *q, struct kstr user,
                      struct describe_user_scram_credentials_response *r) {
    struct describe_user_scram_credentials_request_user_name one = {user};
    struct describe_user_scram_credentials_request d = {.users = &one, .users_n = user.len < 0 ? -1 : 1};
    if (!web_call_any(q, API_DESCRIBE_USER_SCRAM_CREDENTIALS, &d, r)) return false;
    int16_t code = r->error_code;
    struct kstr message = r->error_message;
    if (!code && user.len >= 0 && r->results_n == 1) {
        code = r->results[0].error_code;
        message = r->results[0].error_message;
    }
    if (code) web_refuse_kafka(q, "users", code, message);
    return !code;
}

void api_users(struct web_request *q) {
    struct describe_user_scram_credentials_response r;
    struct json *j = &q->json;
    if (!ask_users(q, KSTR_NULL, &r)) return;
    json_open(j, '[');
    for (int32_t i = 0; i < r.results_n; i++)
        for (int32_t k = 0; k < r.results[i].credential_infos_n; k++) {
            json_open(j, '{');
            json_str(j, "user", r.results[i].user);
            json_text(j, "mechanism", user_mechanism(r.results[i].credential_infos[k].mechanism));
            json_int(j, "iterations", r.results[i].credential_infos[k].iterations);
            json_close(j, '}');
        }
    json_close(j, ']');
}

/* {"user":…,"password":…}: adds the user, or gives another password. With "mechanism" only for that one. */
void api_set_user(struct web_request *q) {
    struct kstr name = KSTR_NULL, password = KSTR_NULL, mechanism = KSTR_NULL;
    const struct jvalue *body = web_body(q);
    if (!body || !web_member_text(q, body, "user", &name) ||
        !web_member_text(q, body, "password", &password) ||
        !web_member_text(q, body, "mechanism", &mechanism))
        return;

    int mechanisms = mechanism.len >= 0 ? user_mechanism_parse(mechanism.s) : 0;
    if (name.len <= 0 || password.len <= 0 || (mechanism.len >= 0 && !mechanisms)) {
        web_refuse(q, 400, 400,
                   "user and password are needed; mechanism may be SCRAM-SHA-256 or SCRAM-SHA-512");
        return;
    }

    /* That a new user does not exist yet is no refusal. */
    client_set_probing(q->admin.client, true);
    if (!mechanisms) mechanisms = user_mechanisms_to_set(&q->admin, name);
    if (!mechanisms) mechanisms = USER_SHA_512;
    if (!user_set_password(&q->admin, name, password.s, mechanisms, USER_ITERATIONS_MIN)) q->status = 204;
}

void api_delete_user(struct web_request *q) {
    if (!user_delete_credentials(&q->admin, q->args[0], USER_ALL_MECHANISMS)) q->status = 204;
}

void api_delete_credential(struct web_request *q) {
    int mechanism = user_mechanism_parse(q->args[1].s);
    if (!mechanism)
        web_refuse(q, 404, 0, "there is no mechanism %s", q->args[1].s);
    else if (!user_delete_credentials(&q->admin, q->args[0], mechanism))
        q->status = 204;
}

/* ---- quotas ---- */

void api_quotas(struct web_request *q) {
    struct describe_client_quotas_request d;
    struct describe_client_quotas_response r;
    struct json *j = &q->json;
    describe_client_quotas_request_init(&d);
    if (!web_call_any(q, API_DESCRIBE_CLIENT_QUOTAS, &d, &r)) return;
    if (r.error_code) {
        web_refuse_kafka(q, "quotas", r.error_code, r.error_message);
        return;
    }
    json_open(j, '[');
    for (int32_t i = 0; i < r.entries_n; i++) {
        json_open(j, '{');
        json_open_member(j, "entity", '{');
        for (int32_t k = 0; k < r.entries[i].entity_n; k++)
            json_str(j, admin_cstr(&q->admin, r.entries[i].entity[k].entity_type),
                     r.entries[i].entity[k].entity_name);
        json_close(j, '}');
        json_open_member(j, "quotas", '{');
        for (int32_t k = 0; k < r.entries[i].values_n; k++)
            json_double(j, admin_cstr(&q->admin, r.entries[i].values[k].key), r.entries[i].values[k].value);
        json_close(j, '}');
        json_close(j, '}');
    }
    json_close(j, ']');
}

static bool read_quotas(struct web_request *q, const struct jvalue *body,
                        struct alter_client_quotas_request_entry_data *e) {
    const struct jvalue *entity = jvalue_get(body, "entity"), *quotas = jvalue_get(body, "quotas");
    bool good = jvalue_is(entity, J_OBJECT) && entity->len > 0 && entity->len <= PARTS &&
                jvalue_is(quotas, J_OBJECT) && quotas->len > 0 && quotas->len <= QUOTAS;

    for (size_t i = 0; good && i < entity->len; i++) {
        const struct jmember *m = jvalue_member_at(entity, i);
        good = m->value.kind == J_STRING || m->value.kind == J_NULL;
        e->entity[e->entity_n++] =
            (struct alter_client_quotas_request_entity_data){jvalue_kstr(&m->name), jvalue_kstr(&m->value)};
    }
    for (size_t i = 0; good && i < quotas->len; i++) {
        const struct jmember *m = jvalue_member_at(quotas, i);
        good = m->value.kind == J_NULL || (m->value.kind == J_NUMBER && isfinite(jvalue_real(&m->value)));
        e->ops[e->ops_n++] = (struct alter_client_quotas_request_op_data){
            jvalue_kstr(&m->name), jvalue_real(&m->value), m->value.kind == J_NULL};
    }

    if (!good)
        web_refuse(q, 400, 400,
                   "write {\"entity\":{\"user\":NAME},\"quotas\":{\"producer_byte_rate\":NUMBER}}; a null "
                   "name means the default, and a null number removes the quota");
    return good;
}

void api_set_quotas(struct web_request *q) {
    struct alter_client_quotas_request_entity_data entity[PARTS];
    struct alter_client_quotas_request_op_data ops[QUOTAS];
    struct alter_client_quotas_request_entry_data e = {.entity = entity, .ops = ops};
    struct alter_client_quotas_request a = {.entries = &e, .entries_n = 1};
    struct alter_client_quotas_response r;
    const struct jvalue *body = web_body(q);
    if (!body || !read_quotas(q, body, &e) || !web_call_any(q, API_ALTER_CLIENT_QUOTAS, &a, &r)) return;
    int16_t code = r.entries_n == 1 ? r.entries[0].error_code : KERR_UNKNOWN_SERVER_ERROR;
    if (code)
        web_refuse_kafka(q, "quotas", code, r.entries_n == 1 ? r.entries[0].error_message : KSTR_NULL);
    else
        q->status = 204;
}

/* ---- may alice read orders? ---- */

/* The code that has this name; 0: none. */
static int8_t code_of(struct kstr text, const char *(*name)(int), int n) {
    for (int i = ACL_ANY + 1; i < n; i++)
        if (kstr_is(text, name(i))) return (int8_t)i;
    return 0;
}

/* The query has the fields of an ACL in REST v3: principal, operation, resource_type, resource_name, and
 * perhaps host. */
static bool read_question(struct web_request *q, struct acl_rule *r) {
    const struct target *t = &q->target;
    struct kstr who = target_value(t, "principal"), host = target_value(t, "host");
    char address[48];
    *r = (struct acl_rule){
        .type = code_of(target_value(t, "resource_type"), acl_resource_name, ACL_RESOURCES),
        .operation = code_of(target_value(t, "operation"), acl_operation_name, ACL_OPERATIONS),
        .resource = target_value(t, "resource_name").s,
        .pattern = ACL_LITERAL,
        .permission = ACL_ALLOW};
    if (r->type == ACL_CLUSTER) r->resource = ACL_CLUSTER_NAME;
    if (who.len <= 0 || !r->type || !r->operation || !r->resource || !*r->resource) {
        web_refuse(q, 400, 400,
                   "write ?principal=alice&operation=READ&resource_type=TOPIC&resource_name=orders");
        return false;
    }
    if (!(acl_supported(r->type) & 1u << r->operation)) {
        web_refuse(q, 400, 400, "%s is not an operation on a %s", acl_operation_name(r->operation),
                   acl_resource_name(r->type));
        return false;
    }
    r->principal = acl_principal(&q->admin, who.s);
    r->host = host.len > 0 ? admin_cstr(&q->admin, kstr_of(socket_address_java(host.s, address))) : "*";
    return true;
}

void api_test_acl(struct web_request *q) {
    struct acl_settings s = {0};
    struct acl_rule asked;
    struct acl_answer w;
    struct json *j = &q->json;
    if (!read_question(q, &asked) || acl_ask_settings(&q->admin, &s) || acl_answer(&q->admin, &s, &asked, &w))
        return;
    json_open(j, '{');
    json_bool(j, "allowed", w.allowed);
    json_text(j, "by", w.by);
    json_text(j, "why", w.why);
    json_text(j, "change", w.change);
    json_bool(j, "settings_hidden", s.hides);
    json_close(j, '}');
}
