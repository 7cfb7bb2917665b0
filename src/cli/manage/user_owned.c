#include "cli/manage/user_owned.h"

#include <stdio.h>

#include "api/describe_acls.h"
#include "api/describe_client_quotas.h"
#include "api/describe_delegation_token.h"
#include "base/io/clock.h"
#include "cli/cli.h"
#include "cli/output.h"
#include "cli/terminal.h"
#include "client/admin/access/acls.h"
#include "client/admin/send.h"
#include "kafka/wire/kerr.h"
#include "services/sql/stored/queries.h"

enum {
    SPREAD_MS = 3000, /* for the broker to learn what the controller has done */
    PAUSE_MS = 50,
};

static const struct {
    const char *word, *plural;
} kinds[OWNED_KINDS] = {
    {"query", "continuous queries"}, {"token", "delegation tokens"}, {"acl", "ACLs"}, {"quota", "quotas"}};

#define REMAINS "remains"

/* ---- listing ---- */

/* err: of the client. code: Kafka's, in its response. `unused` is the code for a cluster without the feature.
 * Returns whether the response has a list. */
static bool check_answer(struct admin *a, struct owned *owned, enum owned_kind kind, int err, int16_t code,
                         int16_t unused) {
    if (err)
        owned->why_unlisted[kind] = admin_cstr(a, kstr_of(client_why(a->client)));
    else if (code && code != unused)
        owned->why_unlisted[kind] = kerr_name(code);
    return !err && !code;
}

static bool lists_token(const struct owned *owned, const char *id) {
    for (const struct owned_item *item = owned->items.at; item < owned->items.at + owned->items.n; item++)
        if (item->kind == OWNED_TOKEN && !strcmp(item->token, id)) return true;
    return false;
}

/* The user of the web processes requests the tokens of other users' queries, and those go with that user. */
static void add_query(struct admin *a, struct owned *owned, const struct sql_definition *query) {
    bool has_token = *query->grant.token, is_own = !strcmp(query->body.owner, owned->user);
    vec_each (id, &owned->renewable) owned->served_n += !strcmp(*id, query->grant.token);
    if (!is_own && !lists_token(owned, query->grant.token)) return;

    /* Without a token, the web process looks for the owner itself. */
    vec_push(&owned->items,
             (struct owned_item){OWNED_QUERY, admin_cstr(a, kstr_of(query->body.name)),
                                 !has_token && query->body.has_password ? "stopping" : "unknown",
                                 has_token ? admin_cstr(a, kstr_of(query->grant.token)) : NULL,
                                 is_own ? NULL : admin_cstr(a, kstr_of(query->body.owner))});
}

/* After the tokens. */
static void list_queries(struct admin *a, struct owned *owned) {
    struct state_table table;
    struct state_message why;
    struct sql_queries queries = {0};
    state_table_init(&table, &state_topics[STATE_QUERIES]);

    if (state_table_lock(&table, a, SPREAD_MS, &why)) {
        owned->why_unlisted[OWNED_QUERY] = admin_cstr(a, kstr_of(why.text));
    } else {
        sql_queries_load(&queries, &table);
        state_table_unlock(&table);
    }

    vec_each (query, &queries) add_query(a, owned, *query);
    sql_queries_free(&queries);
    state_table_free(&table);
}

/* The answer also has the tokens that the user may only renew. */
static int ask_tokens(struct admin *a, const char *user, struct describe_delegation_token_response *out) {
    struct describe_delegation_token_request_describe_delegation_token_owner owner = {KSTR("User"),
                                                                                      kstr_of(user)};
    struct describe_delegation_token_request request = {.owners = &owner, .owners_n = 1};
    *out = (struct describe_delegation_token_response){0};
    return admin_send(a, API_DESCRIBE_DELEGATION_TOKEN, &request, out);
}

static void list_tokens(struct admin *a, struct owned *owned) {
    struct describe_delegation_token_response answer;
    int err = ask_tokens(a, owned->user, &answer);
    if (!check_answer(a, owned, OWNED_TOKEN, err, answer.error_code, KERR_DELEGATION_TOKEN_AUTH_DISABLED))
        return;

    for (typeof(answer.tokens) token = answer.tokens; token < answer.tokens + answer.tokens_n; token++) {
        const char *id = admin_cstr(a, token->token_id);
        if (kstr_is(token->principal_name, owned->user) ||
            kstr_is(token->token_requester_principal_name, owned->user))
            vec_push(&owned->items, (struct owned_item){OWNED_TOKEN, id, "unknown", id});
        else
            vec_push(&owned->renewable, id);
    }
}

static void list_acls(struct admin *a, struct owned *owned) {
    const char *principal = arena_printf(&a->arena, "User:%s", owned->user);
    struct describe_acls_request request = {ACL_ANY,   KSTR_NULL, ACL_ANY, kstr_of(principal),
                                            KSTR_NULL, ACL_ANY,   ACL_ANY};
    struct describe_acls_response answer = {0};
    int err = admin_send(a, API_DESCRIBE_ACLS, &request, &answer);
    if (!check_answer(a, owned, OWNED_ACL, err, answer.error_code, KERR_SECURITY_DISABLED)) return;

    for (typeof(answer.resources) on = answer.resources; on < answer.resources + answer.resources_n; on++)
        for (typeof(on->acls) acl = on->acls; acl < on->acls + on->acls_n; acl++) {
            char text[ACL_TEXT];
            struct acl_rule rule = {.resource = admin_cstr(a, on->resource_name),
                                    .principal = admin_cstr(a, acl->principal),
                                    .host = admin_cstr(a, acl->host),
                                    .type = on->resource_type,
                                    .pattern = on->pattern_type,
                                    .operation = acl->operation,
                                    .permission = acl->permission_type};
            owned->may_act_as_node |= rule.type == ACL_CLUSTER && rule.permission == ACL_ALLOW &&
                                      (rule.operation == ACL_ALL || rule.operation == ACL_CLUSTER_ACTION);
            vec_push(&owned->items,
                     (struct owned_item){OWNED_ACL, admin_cstr(a, kstr_of(acl_text(&rule, text))), REMAINS});
        }
}

static void list_quotas(struct admin *a, struct owned *owned) {
    struct describe_client_quotas_request_component_data user = {.entity_type = KSTR("user"),
                                                                 .match = kstr_of(owned->user)};
    struct describe_client_quotas_request request = {.components = &user, .components_n = 1};
    struct describe_client_quotas_response answer = {0};
    int err = admin_send(a, API_DESCRIBE_CLIENT_QUOTAS, &request, &answer);
    if (!check_answer(a, owned, OWNED_QUOTA, err, answer.error_code, KERR_NONE)) return;

    for (int32_t i = 0; i < answer.entries_n; i++)
        for (int32_t k = 0; k < answer.entries[i].values_n; k++) {
            typeof(answer.entries->values) quota = &answer.entries[i].values[k];
            const char *name = arena_printf(&a->arena, "%s=%.15g", admin_cstr(a, quota->key), quota->value);
            vec_push(&owned->items, (struct owned_item){OWNED_QUOTA, name ?: "", REMAINS});
        }
}

void owned_list(struct admin *a, const char *user, struct owned *out) {
    *out = (struct owned){.user = user};

    /* A feature that is not in use, or a missing right, is no mistake of a client's. */
    bool was_probing = client_set_probing(a->client, true);
    list_tokens(a, out);
    list_queries(a, out);
    list_acls(a, out);
    list_quotas(a, out);
    client_set_probing(a->client, was_probing);
}

int owned_check_others(const struct owned *owned) {
    int status = 0;
    for (int i = 0; i < owned->items.n; i++) {
        const struct owned_item *item = &owned->items.at[i];
        if (item->owner)
            status = cli_fail("the continuous query %s of %s runs with a token that %s has requested",
                              item->name, item->owner, owned->user);
    }
    if (!status) return 0;

    return cli_fail(
        "deleting %s would stop these queries. To change its password, use `ottla user add`; to delete "
        "it anyway, add --force",
        owned->user);
}

void owned_free(struct owned *owned) {
    vec_free(&owned->items);
    vec_free(&owned->renewable);
}

/* ---- after the deletion ---- */

static bool has_token(const struct describe_delegation_token_response *answer, const char *id) {
    for (int32_t i = 0; i < answer->tokens_n; i++)
        if (kstr_is(answer->tokens[i].token_id, id)) return true;
    return false;
}

/* Notes what has become of a token, and of the query that runs with it. */
static void set_fate(struct owned *owned, const char *token, bool is_gone) {
    vec_each (item, &owned->items) {
        if (!item->token || strcmp(item->token, token) != 0) continue;

        if (item->kind == OWNED_QUERY)
            item->state = is_gone ? "stopped" : "running";
        else
            item->state = is_gone ? "removed" : REMAINS;
    }
}

static int count_items(const struct owned *owned, enum owned_kind kind, const char *state) {
    int n = 0;
    for (int i = 0; i < owned->items.n; i++)
        n += owned->items.at[i].kind == kind && (!state || !strcmp(owned->items.at[i].state, state));
    return n;
}

/* The controllers of Apache Kafka and of earlier releases keep the tokens. */
void owned_follow_deletion(struct admin *a, struct owned *owned) {
    int64_t until_ms = clock_mono_ms() + SPREAD_MS;
    struct describe_delegation_token_response answer;

    while (count_items(owned, OWNED_TOKEN, NULL) && !ask_tokens(a, owned->user, &answer) &&
           !answer.error_code) {
        vec_each (item, &owned->items) {
            if (item->kind == OWNED_TOKEN) set_fate(owned, item->token, !has_token(&answer, item->token));
        }
        if (!count_items(owned, OWNED_TOKEN, REMAINS) || clock_mono_ms() >= until_ms) return;
        clock_sleep_ms(PAUSE_MS);
    }
}

/* ---- showing ---- */

static void print_next_steps(const struct owned *owned) {
    if (count_items(owned, OWNED_QUERY, NULL))
        puts("Take a query over with CREATE OR REPLACE CONTINUOUS QUERY, or DROP it.");
    if (count_items(owned, OWNED_TOKEN, REMAINS))
        print_escaped(
            "This cluster's controller keeps the tokens, so %s can still log in with them, until they "
            "expire. Remove the user's ACLs.\n",
            owned->user);

    /* A new user of that name would get them. */
    if (count_items(owned, OWNED_ACL, NULL))
        print_escaped("Remove the ACLs with: ottla acl remove %s\n", owned->user);
    if (count_items(owned, OWNED_QUOTA, NULL))
        print_escaped("Remove the quotas with: ottla quota delete --user %s\n", owned->user);
}

void owned_print(const struct owned *owned) {
    static const char *const headings[] = {"OWNED", "NAME", "STATE"};
    if (owned->items.n) {
        struct table table;
        table_init(&table, headings, 3);
        for (const struct owned_item *item = owned->items.at; item < owned->items.at + owned->items.n;
             item++) {
            table_add(&table, "%s", kinds[item->kind].word);
            table_add(&table, "%s", item->name);
            table_add(&table, "%s", item->state);
        }
        table_print(&table);
        print_next_steps(owned);
    }

    fflush(stdout);
    if (owned->may_act_as_node)
        fprint_escaped(stderr,
                       "warning: a connection on which %s already acts as a node keeps that right until you "
                       "remove the user's ACLs\n",
                       owned->user);
    if (owned->served_n)
        fprint_escaped(stderr,
                       "warning: the web processes run %d continuous %s as %s, and can no longer log in. Add "
                       "the user again, or change ottla.sql.continuous.username\n",
                       owned->served_n, owned->served_n == 1 ? "query" : "queries", owned->user);
    for (enum owned_kind kind = 0; kind < OWNED_KINDS; kind++)
        if (owned->why_unlisted[kind])
            fprintf(stderr, "ottla: cannot list the user's %s: %s\n", kinds[kind].plural,
                    owned->why_unlisted[kind]);
}

void owned_write(const struct owned *owned, struct json *j) {
    json_open_member(j, "owned", '[');
    for (int i = 0; i < owned->items.n; i++) {
        const struct owned_item *item = &owned->items.at[i];
        json_open(j, '{');
        json_text(j, "kind", kinds[item->kind].word);
        json_text(j, "name", item->name);
        json_text(j, "state", item->state);
        json_close(j, '}');
    }
    json_close(j, ']');

    json_open_member(j, "unlisted", '[');
    for (enum owned_kind kind = 0; kind < OWNED_KINDS; kind++)
        if (owned->why_unlisted[kind]) json_text(j, NULL, kinds[kind].word);
    json_close(j, ']');
}
