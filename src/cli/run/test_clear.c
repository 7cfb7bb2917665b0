/* Clearing is an admin client without a login. Each step lists one kind of state and removes it, and is
 * repeated until it finds nothing. What the ACLs hide from this client stays. */
#include "cli/run/test_clear.h"

#include <stdlib.h>

#include "api/delete_topics.h"
#include "api/list_groups.h"
#include "base/io/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "cli/output.h"
#include "client/admin/configs.h"
#include "client/admin/groups/groups.h"
#include "client/admin/send.h"
#include "client/admin/transactions.h"
#include "kafka/config/state_keys.h"
#include "kafka/security/own_names.h"
#include "kafka/wire/kerr.h"

enum { CALL_MS = 10000, STEP_MS = 20000, PAUSE_MAX_MS = 500, RESPONSE_MAX = 64 << 20, EXPIRIES_MAX = 3 };

struct clearing {
    struct admin admin; /* first, for keep_error */
    const struct test_clear *options;
    char *error;              /* the latest; owned */
    bool has_waiting_letters; /* a share group can be deleted only after its topics */
    bool has_deleted_topics;
    bool has_found; /* the current pass of a step has found something to remove */
};

static void keep_error(struct admin *admin, const char *line) {
    struct clearing *c = (struct clearing *)admin;
    free(c->error);
    c->error = xstrdup(line);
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
    for (int i = 0; i < EXPIRIES_MAX && !err && code == KERR_NON_EMPTY_GROUP; i++) {
        /* Only time removes the members of every kind of group, also those that are still joining. */
        c->options->skip_time(c->options->arg, (int64_t)c->options->session_timeout_ms + 1);
        err = group_try_delete(&c->admin, name, &code);
    }

    if (err) return admin_done(&c->admin, err);
    if (code == KERR_NON_EMPTY_GROUP) {
        LOG_WARN("test", "the group %s stays, because its consumers are still running", name);
        return 0;
    }
    if (code == KERR_POLICY_VIOLATION && !c->has_deleted_topics) {
        c->has_waiting_letters = true;
        return 0;
    }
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

/* The next test starts with schema id 1, in a healthy cluster. */
static int accept_lost_state(struct admin *a, const struct metadata_response *deleted) {
    config_change *changes = arena_calloc(&a->arena, (size_t)deleted->topics_n + 1, sizeof *changes);
    int32_t n = 0;
    if (!changes) return admin_fail(a, "there are too many topics");

    for (int32_t i = 0; i < deleted->topics_n; i++) {
        struct kstr name = deleted->topics[i].name;
        if (!topic_is_own(name.s, name.len)) continue;
        const char *key = arena_printf(&a->arena, LOST_TOPIC_KEY "%.*s", name.len, name.s);
        changes[n++] = (config_change){kstr_of(key), CONFIG_DELETE, KSTR_NULL};
    }
    if (!n) return 0;

    changes[n++] = (config_change){KSTR(MIN_SCHEMA_ID_KEY), CONFIG_DELETE, KSTR_NULL};
    return config_send_changes(a, "the cluster", &(config_resource){CONFIG_BROKER, KSTR(""), changes, n}, 1);
}

/* ---- all of it ---- */

/* A transaction may hold a group's offsets. */
static const struct step {
    const char *what;
    int (*run)(struct clearing *c); /* 0 or ADMIN_FAILED */
} steps[] = {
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
    if (!status) status = accept_lost_state(a, &all);

    c.has_deleted_topics = true;
    if (!status && c.has_waiting_letters) status = complete_step(&c, &(struct step){"groups", delete_groups});

    client_destroy(a->client);
    arena_free(&a->arena);
    if (status) return c.error;
    free(c.error);
    return NULL;
}
