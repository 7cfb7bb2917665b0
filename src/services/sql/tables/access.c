#include "services/sql/tables/access.h"

#include <stdio.h>

#include "api/describe_causes.h"
#include "client/admin/send.h"
#include "kafka/security/own_names.h"
#include "kafka/wire/kerr.h"

/* Both return a status of the admin. */
static int ask_by_metadata(struct admin *admin, const char *name, struct sql_access *access) {
    struct metadata_request_metadata_request_topic topic = {.name = kstr_of(name)};
    struct metadata_request request = {
        .topics = &topic, .topics_n = 1, .include_topic_authorized_operations = true};
    struct metadata_response response;
    if (admin_ask(admin, API_METADATA, &request, &response)) return ADMIN_FAILED;
    if (response.topics_n != 1) return 0;

    if (response.topics->error_code == KERR_TOPIC_AUTHORIZATION_FAILED)
        access->operations = 0;
    else if (!response.topics->error_code && response.topics->topic_authorized_operations >= 0)
        access->operations = response.topics->topic_authorized_operations;
    return 0;
}

static int ask_broker(struct admin *admin, const char *topic, struct sql_access *access) {
    struct describe_causes_request request;
    struct describe_causes_response response;
    describe_causes_request_init(&request);
    request.rights_on.resource_type = ACL_TOPIC;
    request.rights_on.name = kstr_of(topic);

    int err = admin_send(admin, API_DESCRIBE_CAUSES, &request, &response);
    if (err && err != OE_UNSUPPORTED) return admin_done(admin, err);
    if (err || response.authorized_operations < 0) return ask_by_metadata(admin, topic, access);

    access->operations = response.authorized_operations;
    access->has_acls = response.ownership > OWNERSHIP_NO_AUTHORIZER;
    access->has_catalog = response.has_sql_catalog;
    if (response.principal_name.len > 0)
        snprintf(access->principal, sizeof access->principal, "%.*s", response.principal_name.len,
                 response.principal_name.s);
    return 0;
}

int sql_access_ask(struct sql_cluster *cluster, const char *topic, struct sql_access *access,
                   struct sql_error *error) {
    *access = (struct sql_access){.operations = INT32_MAX};
    struct pooled_client *pooled = pooled_client_take(&cluster->pool);
    int err = ask_broker(&pooled->admin, topic, access) ? sql_fail_client(pooled, error) : 0;
    pooled_client_return(pooled);
    return err;
}
