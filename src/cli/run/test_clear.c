/* Clearing is an admin client without a login. Each step lists one kind of state and removes it, and is
 * repeated until it finds nothing, because a broker learns of a change after the controller has answered.
 * What the ACLs hide from this client stays. */
#include "cli/run/test_clear.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/alter_client_quotas.h"
#include "api/delete_topics.h"
#include "api/describe_client_quotas.h"
#include "api/describe_user_scram_credentials.h"
#include "api/list_groups.h"
#include "base/id_list.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "cli/output.h"
#include "client/admin/access/acls.h"
#include "client/admin/access/users.h"
#include "client/admin/configs.h"
#include "client/admin/groups/groups.h"
#include "client/admin/send.h"
#include "client/admin/transactions.h"
#include "kafka/security/own_names.h"
#include "kafka/wire/kerr.h"

enum { CALL_MS = 10000, STEP_MS = 20000, PAUSE_MAX_MS = 500, RESPONSE_MAX = 64 << 20 };

struct clearing {
    struct admin admin; /* first, for keep_error */
    const struct test_clear *options;
    char *error;    /* the latest; owned */
    bool has_found; /* the current pass of a step has found something to remove */
};

static void keep_error(struct admin *admin, const char *line) {
    struct clearing *c = (struct clearing *)admin;
    free(c->error);
    c->error = xstrdup(line);
}

/* ---- access ---- */

static int delete_acls(struct clearing *c) {
    struct admin *a = &c->admin;
    struct acl_rule *rules;
    int32_t n;
    if (!c->options->deletes_acls) return 0;

    int16_t code = acl_try(a, &ACL_EVERY_RULE, &rules, &n);
    if (code == KERR_SECURITY_DISABLED || code == KERR_CLUSTER_AUTHORIZATION_FAILED) return 0;
    if (code) return admin_reject(a, "the ACLs", code, KSTR_NULL);

    if (!n) return 0;

    c->has_found = true;
    code = acl_try_delete(a, &ACL_EVERY_RULE);
    return code ? admin_reject(a, "the ACLs", code, KSTR_NULL) : 0;
}

static int delete_users(struct clearing *c) {
    struct describe_user_scram_credentials_request all = {.users_n = -1};
    struct describe_user_scram_credentials_response found;
    int status = admin_ask(&c->admin, API_DESCRIBE_USER_SCRAM_CREDENTIALS, &all, &found);

    for (int32_t i = 0; !status && i < found.results_n; i++) {
        if (found.results[i].error_code) continue;
        c->has_found = true;
        status = user_delete_credentials(&c->admin, found.results[i].user, USER_ALL_MECHANISMS);
    }
    return status;
}

static int delete_quotas_of(struct admin *a, const struct describe_client_quotas_response_entry_data *old) {
    struct alter_client_quotas_request_entry_data entry = {.entity_n = old->entity_n, .ops_n = old->values_n};
    entry.entity = arena_calloc(&a->arena, (size_t)entry.entity_n + 1, sizeof *entry.entity);
    entry.ops = arena_calloc(&a->arena, (size_t)entry.ops_n + 1, sizeof *entry.ops);
    if (!entry.entity || !entry.ops) return admin_fail(a, "too many quotas");

    for (int32_t i = 0; i < entry.entity_n; i++) {
        entry.entity[i].entity_type = old->entity[i].entity_type;
        entry.entity[i].entity_name = old->entity[i].entity_name;
    }
    for (int32_t i = 0; i < entry.ops_n; i++) {
        entry.ops[i].key = old->values[i].key;
        entry.ops[i].remove = true;
    }

    struct alter_client_quotas_request request = {.entries = &entry, .entries_n = 1};
    struct alter_client_quotas_response response;
    return admin_ask(a, API_ALTER_CLIENT_QUOTAS, &request, &response);
}

static int delete_quotas(struct clearing *c) {
    struct describe_client_quotas_request all = {0};
    struct describe_client_quotas_response found;
    int status = admin_ask(&c->admin, API_DESCRIBE_CLIENT_QUOTAS, &all, &found);

    for (int32_t i = 0; !status && i < found.entries_n; i++) {
        c->has_found = true;
        status = delete_quotas_of(&c->admin, &found.entries[i]);
    }
    return status;
}

/* ---- configurations ---- */

/* `source` is that of the values which are set on the resource itself. */
static int reset_configs_of(struct clearing *c, enum config_type type, struct kstr name, const char *source) {
    struct admin *a = &c->admin;
    struct describe_configs_response found;
    int status = config_ask(a, type, &name, 1, false, &found);
    if (status || found.results_n != 1) return status;

    config_resource resource = {.resource_type = (int8_t)type, .resource_name = name};
    resource.configs =
        arena_calloc(&a->arena, (size_t)found.results->configs_n + 1, sizeof *resource.configs);
    if (!resource.configs) return admin_fail(a, "too many configurations");

    char in_sync[24];
    snprintf(in_sync, sizeof in_sync, "%d", c->options->min_insync_replicas);
    for (int32_t i = 0; i < found.results->configs_n; i++) {
        const typeof(*found.results->configs) *config = &found.results->configs[i];
        if (strcmp(config_source_name(config->config_source), source) != 0) continue;

        /* The controller sets this default by itself, and refuses to delete it (KIP-966). */
        bool is_required = type == CONFIG_BROKER && !name.len && kstr_is(config->name, "min.insync.replicas");
        if (!is_required)
            resource.configs[resource.configs_n++] = (config_change){config->name, CONFIG_DELETE, KSTR_NULL};
        else if (!kstr_is(config->value, in_sync))
            resource.configs[resource.configs_n++] =
                (config_change){config->name, CONFIG_SET, kstr_of(in_sync)};
    }
    if (!resource.configs_n) return 0;

    c->has_found = true;
    return config_send_changes(a, "the dynamic configurations", &resource, 1);
}

/* A broker that the test has stopped cannot be asked for its configuration. broker: an id, or -1. */
static bool is_down(struct admin *a, int32_t broker) {
    const int32_t *running;
    int n;
    return broker >= 0 && !admin_try_nodes(a, &running, &n) && !id_list_has(running, n, broker);
}

static int reset_configs(struct clearing *c) {
    static const struct {
        enum config_type type;
        const char *source;
    } kinds[] = {{CONFIG_BROKER, "DYNAMIC_BROKER_CONFIG"},
                 {CONFIG_GROUP, "DYNAMIC_GROUP_CONFIG"},
                 {CONFIG_CLIENT_METRICS, "DYNAMIC_CLIENT_METRICS_CONFIG"}};

    int status = reset_configs_of(c, CONFIG_BROKER, KSTR(""), "DYNAMIC_DEFAULT_BROKER_CONFIG");
    for (size_t k = 0; !status && k < sizeof kinds / sizeof *kinds; k++) {
        struct list_config_resources_response found;
        status = admin_done(&c->admin, config_try_list(&c->admin, (int8_t)kinds[k].type, &found));
        for (int32_t i = 0; !status && i < found.config_resources_n; i++) {
            struct kstr name = found.config_resources[i].resource_name;
            if (is_down(&c->admin, config_broker(kinds[k].type, name))) continue;
            status = reset_configs_of(c, kinds[k].type, name, kinds[k].source);
        }
    }
    return status;
}

/* ---- transactions and groups ---- */

static int abort_transactions(struct clearing *c) {
    struct list_transactions_request open;
    list_transactions_request_init(&open);
    open.state_filters = (struct kstr[]){KSTR("Ongoing")};
    open.state_filters_n = 1;

    struct list_transactions_response_transaction_state *found;
    int32_t *nodes, n;
    int status = txn_ask_list(&c->admin, &open, &found, &nodes, &n);
    for (int32_t i = 0; !status && i < n; i++) {
        if (own_name_find(ACL_TRANSACTIONAL_ID, found[i].transactional_id, NULL)) continue;
        c->has_found = true;
        status = txn_fence(&c->admin, admin_cstr(&c->admin, found[i].transactional_id),
                           c->options->transaction_timeout_ms);
    }
    return status;
}

static int delete_group(struct clearing *c, const char *name) {
    int16_t code;
    int err = group_try_delete(&c->admin, name, &code);
    if (!err && code == KERR_NON_EMPTY_GROUP) {
        /* Only time removes the members of every kind of group, also those that are still joining. */
        c->options->skip_time(c->options->arg, (int64_t)c->options->session_timeout_ms + 1);
        err = group_try_delete(&c->admin, name, &code);
    }

    if (err) return admin_done(&c->admin, err);
    if (code == KERR_NON_EMPTY_GROUP)
        return admin_fail(
            &c->admin,
            "cannot delete the group %s, because its consumers keep joining; close them before the test ends",
            name);
    if (!code || code == KERR_GROUP_ID_NOT_FOUND || code == KERR_GROUP_AUTHORIZATION_FAILED) return 0;
    return admin_reject(&c->admin, name, code, KSTR_NULL);
}

/* One pass is enough, because each coordinator answers for itself. */
static int delete_groups(struct clearing *c) {
    struct list_groups_response_listed_group *found;
    int32_t n;
    int status = group_ask_list(&c->admin, &found, &n);
    for (int32_t i = 0; !status && i < n; i++) {
        if (c->options->has_web_process && own_name_find(ACL_GROUP, found[i].group_id, NULL)) continue;
        status = delete_group(c, admin_cstr(&c->admin, found[i].group_id));
    }
    return status;
}

/* ---- topics ---- */

static int16_t deletion_code(const void *response) {
    const struct delete_topics_response *r = response;
    return r->responses_n ? r->responses->error_code : 0;
}

static int delete_topics(struct admin *a, const struct metadata_response *all, struct json *j) {
    struct delete_topics_request q;
    struct delete_topics_response r;
    delete_topics_request_init(&q);
    q.timeout_ms = CALL_MS;
    q.topics = arena_calloc(&a->arena, (size_t)all->topics_n + 1, sizeof *q.topics);
    q.topic_names = arena_calloc(&a->arena, (size_t)all->topics_n + 1, sizeof *q.topic_names);
    for (int32_t i = 0; i < all->topics_n; i++) {
        if (all->topics[i].is_internal) continue;
        delete_topics_request_delete_topic_state_init(&q.topics[q.topics_n]);
        q.topics[q.topics_n++].name = q.topic_names[q.topic_names_n++] = all->topics[i].name;
        json_str(j, NULL, all->topics[i].name);
    }
    if (!q.topics_n) return 0;
    int status = admin_call(a, &(struct client_call){.key = API_DELETE_TOPICS,
                                                     .target = CLIENT_CONTROLLER,
                                                     .request = &q,
                                                     .response = &r,
                                                     .arena = &a->arena,
                                                     .error = deletion_code});
    for (int32_t i = 0; !status && i < r.responses_n; i++) {
        const struct delete_topics_response_deletable_topic_result *t = &r.responses[i];
        if (t->error_code) status = admin_reject(a, admin_cstr(a, t->name), t->error_code, t->error_message);
    }
    return status;
}

/* ---- all of it ---- */

/* ACLs and quotas come first, because they may hinder the other steps. A transaction may hold a group's
 * offsets. */
static const struct step {
    const char *what;
    int (*run)(struct clearing *c); /* 0 or ADMIN_FAILED */
} steps[] = {
    {"ACLs", delete_acls},
    {"quotas", delete_quotas},
    {"users", delete_users},
    {"dynamic configurations", reset_configs},
    {"open transactions", abort_transactions},
    {"groups", delete_groups},
};

/* A pass that fails is repeated too: a node may have just been killed, or may still be loading its groups. */
static int complete_step(struct clearing *c, const struct step *step) {
    int64_t until_ms = clock_mono_ms() + STEP_MS;
    for (int pause_ms = 1;;) {
        c->has_found = false;
        int status = step->run(c);
        if (!status && !c->has_found) return 0;

        if (clock_mono_ms() >= until_ms) {
            if (status) return status;
            return admin_fail(&c->admin, "cannot remove the %s; stop the clients that keep creating them",
                              step->what);
        }
        clock_sleep_ms(pause_ms);
        if (2 * pause_ms <= PAUSE_MAX_MS) pause_ms *= 2;
    }
}

char *test_clear(const struct test_clear *options, struct json *deleted) {
    struct clearing c = {.admin = {.timeout_ms = CALL_MS, .fail = keep_error}, .options = options};
    struct admin *a = &c.admin;
    struct client_options client = {.bootstrap = options->bootstrap,
                                    .client_id = "ottla-test",
                                    .timeout_ms = CALL_MS,
                                    .max_response = RESPONSE_MAX};
    struct metadata_response all;
    arena_init(&a->arena, RESPONSE_MAX);

    /* If the listener needs a login, this fails without the retries of a step. */
    int status = admin_done(a, client_create(&client, &a->client));
    if (!status) status = admin_metadata(a, NULL, 0, &all);

    for (size_t i = 0; !status && i < sizeof steps / sizeof *steps; i++)
        status = complete_step(&c, &steps[i]);
    if (!status) status = admin_metadata(a, NULL, 0, &all);
    if (!status) status = delete_topics(a, &all, deleted);

    client_destroy(a->client);
    arena_free(&a->arena);
    if (status) return c.error;
    free(c.error);
    return NULL;
}
