#include "client/service_copy/resume.h"

#include "api/create_delegation_token.h"
#include "client/service_copy/arrive.h"
#include "client/service_copy/hold.h"
#include "client/service_copy/logins.h"
#include "client/service_copy/read.h"
#include "client/service_copy/records.h"
#include "client/service_copy/store.h"
#include "client/text/words.h"
#include "kafka/security/own_names.h"
#include "kafka/wire/kerr.h"

struct resuming {
    struct service_cluster *cluster;
    const struct resume_options *options;
    struct service_list own;
    const struct state_table *store; /* may be NULL */
};

/* The functions below return a status, and their problem is the reason why a service is blocked. */

static const char *shell_word(struct resuming *resuming, const char *name) {
    return format_shell_word(&resuming->cluster->admin.arena, kstr_of(name));
}

/* While a link feeds one of its topics, the service runs at that link's source. */
static int check_topics(struct resuming *resuming, const struct service_copy *service) {
    struct service_cluster *cluster = resuming->cluster;
    service_each(topic, &service->topics) {
        struct service_rights rights;
        if (service_cluster_ask_rights(cluster, *topic, &rights)) return ADMIN_FAILED;

        if (!(rights.operations & 1 << ACL_DESCRIBE))
            return admin_fail(&cluster->admin, "its topic is hidden. Run: ottla acl add %s describe topic %s",
                              cluster->user, shell_word(resuming, *topic));
        if (rights.is_read_only)
            return admin_fail(&cluster->admin, "its topic '%s' is %s", *topic,
                              service_cluster_topic(cluster, *topic)
                                  ? "a mirror, so this cluster is a standby"
                                  : "missing");
    }
    return 0;
}

/* ---- connectors ---- */

static int check_secrets(struct resuming *resuming, const struct service_copy *connector) {
    const char *lacking = connector_lacking_secrets(
        &resuming->own, &resuming->cluster->tables[STATE_CONNECT_CONFIGS], connector->name);
    if (!lacking) return 0;
    return admin_fail(&resuming->cluster->admin,
                      "it lacks its secrets: %s. Give them with `ottla connector update %s`", lacking,
                      shell_word(resuming, connector->name));
}

static bool release_connector(void *topic_ids, struct service_copy *stored) {
    stored->resumed_on = topic_ids;
    return service_release(NULL, stored);
}

/* A connector that keeps a topic's id with its position continues in a copy only if somebody has meant it
 * to. */
static int resume_connector(struct resuming *resuming, const struct service_copy *connector) {
    struct strbuf ids = {.limit = SIZE_MAX};
    service_each(name, &connector->topics) {
        const struct service_topic *topic = service_cluster_topic(resuming->cluster, *name);
        char id[UUID_TEXT];
        if (topic)
            strbuf_addf(&ids, "%s%s", ids.len ? " " : "", uuid_format(&topic->described->topic_id, id));
    }

    int status = service_edit_state(resuming->cluster, connector, release_connector, ids.s);
    strbuf_free(&ids);
    return status;
}

/* ---- queries ---- */

static bool is_trusted(const struct resuming *resuming, const struct service_copy *query) {
    for (const char *const *name = resuming->options->trusted_queries; *name; name++)
        if (!strcmp(*name, query->name)) return true;
    return service_store_is_signed(resuming->store, query);
}

/* A worker ends a query for good if its owner has had a password, and has none. */
static int check_owner(struct resuming *resuming, const struct service_copy *query, const char *owner) {
    struct service_list *own = &resuming->own;
    bool has_had_password =
        jvalue_is(jvalue_get(services_parse_json(own, kstr_of(query->text)), "has_password"), J_TRUE);
    if (!has_had_password || !resuming->cluster->may_describe) return 0;
    if (services_find(own, SERVICE_MISSING, services_printf(own, MISSING_USER "%s", owner))) return 0;

    return admin_fail(&resuming->cluster->admin, "its owner is no user here. Run `ottla user add %s`",
                      shell_word(resuming, owner));
}

struct signing {
    const struct service_copy *query;
    const char *body;
    char signature[TOKEN_SIGNATURE_SIZE];
    bool has_changed;
};

static bool decide_signed(void *context, const struct state_table *table, struct state_batch *batch) {
    struct signing *signing = context;
    struct service_list found;
    services_init(&found);
    queries_load(&found, table, signing->query->name);

    signing->has_changed = true;
    service_each(stored, &found) {
        if (strcmp(stored->text, signing->query->text) != 0 || !service_release(NULL, stored)) continue;

        query_add(batch, stored, signing->body, signing->signature, "resume");
        signing->has_changed = false;
    }
    services_free(&found);
    return true;
}

static int resume_with_new_token(struct resuming *resuming, const struct service_copy *query,
                                 const char *owner, const char *renewer) {
    struct admin *admin = &resuming->cluster->admin;
    struct create_delegation_token_request_creatable_renewers who = {KSTR("User"), kstr_of(renewer)};
    struct create_delegation_token_request request = {KSTR("User"), kstr_of(owner), &who, 1, -1};
    struct create_delegation_token_response token;
    if (admin_ask(admin, API_CREATE_DELEGATION_TOKEN, &request, &token)) return ADMIN_FAILED;

    if (token.error_code == KERR_DELEGATION_TOKEN_AUTHORIZATION_FAILED)
        return admin_fail(admin, "it needs a token of its owner. Run: ottla acl add %s create-tokens user %s",
                          resuming->cluster->user,
                          shell_word(resuming, services_printf(&resuming->own, "User:%s", owner)));
    if (token.error_code == KERR_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED)
        return admin_fail(
            admin, "it needs a token of its owner, and brokers issue those only after a login: add --login");
    if (token.error_code)
        return admin_reject(admin, "a delegation token for its owner", token.error_code, KSTR_NULL);
    /* A broker from before KIP-373 does not receive the owner, and the query would run as the caller. */
    if (!kstr_is(token.principal_name, owner))
        return admin_fail(admin, "the cluster does not issue delegation tokens for other users");

    const struct service_topic *source = service_cluster_topic(resuming->cluster, query->topics.at[0]);
    struct query_token bound = {admin_cstr(admin, token.token_id), token.issue_timestamp_ms,
                                token.max_timestamp_ms};
    struct signing signing = {
        query, query_body_bind(&resuming->own, query->text, &source->described->topic_id, bound)};
    token_sign(token.hmac, (struct kbytes){(const uint8_t *)signing.body, (int32_t)strlen(signing.body)},
               signing.signature);
    if (token.hmac.len > 0) explicit_bzero((void *)token.hmac.p, (size_t)token.hmac.len);

    if (service_cluster_change(resuming->cluster, STATE_QUERIES, decide_signed, &signing))
        return ADMIN_FAILED;
    return signing.has_changed ? admin_fail(admin, "it has been changed meanwhile") : 0;
}

static int resume_query(struct resuming *resuming, const struct service_copy *query) {
    struct service_cluster *cluster = resuming->cluster;
    struct service_list *own = &resuming->own;
    const char *owner = query_body_text(own, query->text, "owner");
    const char *renewer = resuming->options->renewer ?: cluster->renewer;
    if (check_owner(resuming, query, owner)) return ADMIN_FAILED;

    const struct service_topic *source = service_cluster_topic(cluster, query->topics.at[0]);
    struct query_record record;
    char id[UUID_TEXT];
    if (!source || !query_record_find(own, &cluster->tables[STATE_QUERIES], query->origin, &record) ||
        strcmp(query_body_text(own, record.body, "source_id"),
               uuid_format(&source->described->topic_id, id)) != 0)
        return admin_fail(&cluster->admin,
                          "it was made for another topic of the name '%s'. Drop it, and create it again",
                          query->topics.at[0]);

    if (cluster->ownership == OWNERSHIP_NO_AUTHORIZER || *record.token)
        return resuming->options->dry_run ? 0 : service_edit_state(cluster, query, service_release, NULL);

    if (!is_trusted(resuming, query))
        return admin_fail(&cluster->admin,
                          "the copy could not check that %s has written it. If it may run as that user, add "
                          "`--trust-query %s`. It is: %s",
                          owner, shell_word(resuming, query->name),
                          query_body_text(own, query->text, "text"));
    if (!renewer)
        return admin_fail(&cluster->admin, "it is not known who renews the queries' tokens. Add "
                                           "`-X ottla.sql.continuous.username=USER`, as `ottla web` has it");
    return resuming->options->dry_run ? 0 : resume_with_new_token(resuming, query, owner, renewer);
}

static bool decide_forgetting(void *own, const struct state_table *table, struct state_batch *batch) {
    service_store_forget_signed(batch, table, own);
    return true;
}

/* A note of a signature is good for one token. If it stayed, then whoever may create queries could bring a
 * query back that its owner has dropped since. Without an authorizer no token signs it again, so the note is
 * all that the next copy has. */
static int forget_signatures(struct resuming *resuming) {
    struct service_cluster *cluster = resuming->cluster;
    if (resuming->options->dry_run || !resuming->store || cluster->ownership == OWNERSHIP_NO_AUTHORIZER)
        return 0;

    struct service_list own;
    services_init(&own);
    int status = services_read(cluster, SERVICES_DEFINITIONS, &own);
    if (!status) status = service_cluster_change(cluster, STATE_SERVICES, decide_forgetting, &own);
    services_free(&own);
    return status;
}

/* ---- alerts ---- */

static bool decide_alert_done(void *alert, const struct state_table *table, struct state_batch *batch) {
    struct service_list memory;
    services_init(&memory);
    service_store_remove(batch, &memory, STORE_RESUME, alert);
    services_free(&memory);
    return true;
}

static int resume_alert(struct resuming *resuming, struct service_copy *alert) {
    struct service_cluster *cluster = resuming->cluster;
    if (resuming->options->dry_run) return 0;

    struct state_batch batch = {0};
    if (service_cluster_prepare(cluster, STATE_ALERTS)) return ADMIN_FAILED;
    service_batch_add_text(&batch, alert->name, alert->text);
    if (service_cluster_write(cluster, STATE_ALERTS, &batch)) return ADMIN_FAILED;
    return service_cluster_change(cluster, STATE_SERVICES, decide_alert_done, alert);
}

/* ---- all ---- */

static int resume_service(struct resuming *resuming, struct service_copy *service) {
    if (service->kind == SERVICE_ALERT) return resume_alert(resuming, service);
    if (check_topics(resuming, service)) return ADMIN_FAILED;
    if (service->kind == SERVICE_QUERY) return resume_query(resuming, service);

    if (check_secrets(resuming, service)) return ADMIN_FAILED;
    return resuming->options->dry_run ? 0 : resume_connector(resuming, service);
}

static void resume_and_report(struct resuming *resuming, struct service_copy *service) {
    const struct resume_options *options = resuming->options;
    if (service->state != SERVICE_RUNNING)
        options->report(options->context, service, RESUME_STAYS_PAUSED, NULL);
    else if (resume_service(resuming, service))
        options->report(options->context, service, RESUME_BLOCKED, resuming->cluster->problem.text);
    else
        options->report(options->context, service, RESUME_DONE, NULL);
}

/* A rule that somebody has set here since the arrival is newer than the source's. */
static int resume_alerts(struct resuming *resuming) {
    struct service_list waiting;
    services_init(&waiting);
    service_store_load(&waiting, resuming->store, STORE_RESUME);

    int status = 0;
    for (int i = 0; !status && i < waiting.n; i++) {
        struct service_copy *alert = &waiting.at[i];
        if (alert->kind != SERVICE_ALERT) continue;

        if (!services_find(&resuming->own, SERVICE_ALERT, alert->name)) {
            resume_and_report(resuming, alert);
            continue;
        }
        service_cluster_warn(resuming->cluster, "this cluster keeps its own %s of the alerts", alert->name);
        if (!resuming->options->dry_run)
            status = service_cluster_change(resuming->cluster, STATE_SERVICES, decide_alert_done, alert);
    }
    services_free(&waiting);
    return status;
}

static int read_own(struct resuming *resuming) {
    struct service_cluster *cluster = resuming->cluster;
    bool is_refused;
    if (services_read(cluster, SERVICES_DEFINITIONS | SERVICES_UNCOPIED, &resuming->own) ||
        service_cluster_read(cluster, STATE_SERVICES, &resuming->store, &is_refused))
        return ADMIN_FAILED;

    if (!is_refused && !services_find(&resuming->own, SERVICE_MISSING, MISSING_UNREAD "topics")) return 0;
    return admin_fail(
        &cluster->admin, "this takes a rule that names the topics of the services. Run: %s",
        service_cluster_grant(cluster, is_refused ? STATE_SERVICES : STATE_CONNECT_CONFIGS, SERVICE_CHANGES));
}

/* The services of a link that has ended have left the store by now. */
static void warn_of_standby(struct resuming *resuming) {
    struct service_names links = service_store_links(&resuming->own, resuming->store);
    service_each(link, &links) {
        if (strcmp(*link, STORE_RESTORE) != 0)
            service_cluster_warn(resuming->cluster,
                                 "the link %s still holds services of its source; they can be resumed after "
                                 "`ottla link promote` or `ottla link failover`",
                                 *link);
    }
}

int services_resume(struct service_cluster *cluster, const struct resume_options *options) {
    struct arrival arrival = {cluster, options->dry_run};
    char words[ARRIVAL_TEXT] = "";
    int arrival_status = services_arrive_from_store(&arrival, NULL, false);
    struct state_message arrival_problem = cluster->problem;
    if (options->dry_run && *arrival_words(arrival.arrived, words))
        service_cluster_warn(cluster, "not listed, because they would arrive first: %s", words);

    /* One service that cannot arrive must not keep the others from running. */
    struct resuming resuming = {cluster, options};
    services_init(&resuming.own);
    int status = read_own(&resuming);
    if (!status && !arrival_status && !(options->dry_run && *words)) warn_of_standby(&resuming);
    for (int i = 0; !status && i < resuming.own.n; i++)
        if (resuming.own.at[i].hold.is_held) resume_and_report(&resuming, &resuming.own.at[i]);
    if (!status) status = resume_alerts(&resuming);
    if (!status) status = forget_signatures(&resuming);
    services_free(&resuming.own);

    if (!status && arrival_status) cluster->problem = arrival_problem;
    return status ?: arrival_status;
}
