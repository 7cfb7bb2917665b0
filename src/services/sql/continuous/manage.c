#include "services/sql/continuous/manage.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/io/clock.h"
#include "client/admin/access/hidden.h"
#include "client/admin/groups/groups.h"
#include "client/security.h"
#include "client/text/suggest.h"
#include "kafka/config/sql.h"
#include "kafka/wire/kerr.h"
#include "services/host/share.h"
#include "services/sql/compiler/node.h"
#include "services/sql/continuous/positions.h"
#include "services/sql/continuous/rights.h"
#include "services/sql/values/zone.h"

enum { WAIT_MS = 10000, START_MS = 3000, PAUSE_MS = 50, MEMORY_MAX = 64 << 20, SHARE_PERCENT = 75 };

struct change {
    const struct sql_command *command;
    const char *name;
    struct sql_cluster *cluster;
    struct sql_definitions definitions;
    const struct sql_definition *old; /* with this name, until the definitions are read again; may be NULL */
    bool has_authorizer;
    bool has_records;             /* the last decision has made some */
    struct state_message warning; /* about the topic with the definitions */
    struct arena arena;
    struct sql_error *error;
};

static void log_denial(struct sql_cluster *cluster) {
    struct pooled_client *pooled = pooled_client_take(&cluster->pool);
    hidden_log_denial(&pooled->admin, SQL_QUERIES_TOPIC);
    pooled_client_return(pooled);
}

/* Call end_change also after an error. */
static int begin_change(struct change *change, const struct sql_command *command, struct sql_error *error) {
    struct sql_cluster *cluster = sql_tables_cluster(command->tables);
    *change = (struct change){command, node_text(command->node, "name"), cluster, {cluster}, .error = error};
    arena_init(&change->arena, MEMORY_MAX);
    if (sql_cluster_has_authorizer(cluster, &change->has_authorizer, error)) return OE_INVALID;

    if (sql_definitions_read(&change->definitions, error)) {
        if (!strcmp(error->state, "42501")) log_denial(cluster);
        return OE_INVALID;
    }

    change->old = sql_definitions_by_name(&change->definitions, change->name);
    return 0;
}

/* A statement has one notice, which may be in use already. */
static void tell_warning(const struct change *change) {
    struct sql_error *notice = change->command->notice;
    if (*notice->state)
        sql_add_detail(notice, "Also, %s", change->warning.text);
    else
        sql_fail(notice, "01000", "%s", change->warning.text);
}

static int end_change(struct change *change, int err) {
    if (!err && *change->warning.text) tell_warning(change);
    sql_definitions_free(&change->definitions);
    arena_free(&change->arena);
    return err;
}

/* This keeps users from mistakes. What holds against intent is the right to write to the topic. */
static int check_owner(const struct change *change) {
    const struct client_security *security = change->cluster->options.security;
    const char *user = security && security->who.user ? security->who.user : change->command->context->user;
    if (!change->has_authorizer || !strcmp(user, change->old->body.owner)) return 0;

    bool may_alter;
    if (sql_cluster_may_alter(change->cluster, &may_alter, change->error)) return OE_INVALID;
    return may_alter ? 0
                     : sql_fail(change->error, "42501", "must be owner of continuous query %s", change->name);
}

static void revoke_old_tokens(const struct change *change) {
    const struct sql_grant grants[] = {change->old->first_grant, change->old->grant};

    for (size_t i = 0; i < sizeof grants / sizeof *grants; i++) {
        struct sql_delegation token;
        struct sql_error ignored;
        if (!sql_delegation_find(change->cluster, change->old, &grants[i], &token, &ignored))
            sql_delegation_revoke(change->cluster, &token);
        sql_delegation_wipe(&token);
    }
}

static void delete_group(const struct change *change, const char *group) {
    struct pooled_client *pooled = pooled_client_take(&change->cluster->pool);
    int16_t code;
    group_try_delete(&pooled->admin, group, &code); /* otherwise its offsets expire */
    pooled_client_return(pooled);
}

/* ---- CREATE: the body ---- */

/* Later samples may lack a rare field, or the value that made a column wider. */
static void write_fields(const struct sql_stream *stream, struct json *json) {
    json_open(json, '{');
    for (int i = 0; i < stream->first.plan.scans_n; i++) {
        const struct sql_table *table = sql_step_table(&stream->first, i);
        if (table->layout->value.schema) continue;

        json_open_member(json, table->topic->name, '{');
        mutex_lock(table->sample_lock);
        vec_each (field, &table->sample->fields) json_int(json, (*field)->name, (*field)->type);
        mutex_unlock(table->sample_lock);
        json_close(json, '}');
    }
    json_close(json, '}');
}

static int describe_query(struct change *change, const struct sql_stream *stream, const struct sql_sink *sink,
                          struct sql_body *body) {
    const struct sql_context *context = change->command->context;
    struct json json;
    json_init(&json);
    json_open(&json, '[');
    json_open(&json, '[');
    for (const char *const *schema = context->search_path; *schema; schema++) json_text(&json, NULL, *schema);
    json_close(&json, ']');
    write_fields(stream, &json);
    json_close(&json, ']');
    const struct jvalue *lists =
        jvalue_load(strbuf_str(&json.out), json.out.len, (struct jvalue_rules){0}, &change->arena, NULL);

    strbuf_reset(&json.out);
    if (stream->has_windows) sql_windows_describe(&stream->windows, &json.out);
    *body = (struct sql_body){.id = arena_printf(&change->arena, "%016" PRIx64, clock_entropy()),
                              .name = change->name,
                              .owner = context->user,
                              .text = node_text(change->command->node, "text"),
                              .zone = sql_zone_name(context->zone),
                              .search_path = jvalue_item(lists, 0),
                              .grace_us = stream->query.grace_us,
                              .recompute_us = stream->query.recompute_us,
                              .source = stream->topic->name,
                              .source_id = stream->topic->id,
                              .target = sink->relation->name,
                              .windows = arena_strndup(&change->arena, strbuf_str(&json.out), json.out.len),
                              .fields = jvalue_item(lists, 1),
                              .token = ""};
    strbuf_free(&json.out);
    return lists && body->id && body->windows ? 0 : sql_fail_memory(change->error);
}

static int keep_old_place(struct change *change, struct sql_body *body) {
    const struct sql_body *old = &change->old->body;
    if (check_owner(change)) return OE_INVALID;
    if (strcmp(old->source, body->source) != 0 || !uuid_equal(&old->source_id, &body->source_id) ||
        strcmp(old->windows, body->windows) != 0) {
        sql_fail(change->error, "42P16", "cannot change the topic or the windows of continuous query \"%s\"",
                 change->name);
        return sql_add_hint(change->error, "DROP it, and CREATE it again with the start option.");
    }

    body->id = arena_printf(&change->arena, "%s", old->id); /* the next read frees the old one */
    body->partitions_n = old->partitions_n;
    return body->id ? 0 : sql_fail_memory(change->error);
}

/* Its places are fixed now, so no record that is written after CREATE is missed. This also tries the rights
 * on its group and its transactional ids. */
static int store_first_places(const struct change *change, struct sql_stream *stream, struct sql_body *body) {
    char group[SQL_GROUP_SIZE];
    sql_body_group(body, group);
    if (sql_stream_seek(stream, node_text(change->command->node, "start"), change->error)) return OE_INVALID;
    body->partitions_n = stream->places.n;

    struct processor processor;
    sql_tables_init_processor(stream->query.tables, &processor, group);
    int err = sql_claim_partition(&processor, 0, change->error);
    if (!err) err = sql_stream_commit(stream, &processor, change->error);
    processor_free(&processor);

    if (!err) return 0;
    if (strcmp(change->error->state, "42501") != 0) return OE_INVALID;
    return sql_add_hint(change->error, "A continuous query needs Read on the groups, and Write on the "
                                       "transactional ids, with the prefix ottla-sql-.");
}

static int check_target(const struct change *change, const struct sql_sink *sink) {
    const struct sql_table_name *names;
    int n;
    if (sql_snapshot_list(((const struct sql_table *)sink->relation)->snapshot, &names, &n, change->error))
        return OE_INVALID;

    for (int i = 0; i < n; i++)
        if (names[i].lacks_write && !strcmp(names[i].name, sink->relation->name))
            return sql_fail_topic(change->error, KERR_TOPIC_AUTHORIZATION_FAILED, names[i].name, NULL);
    return 0;
}

/* ---- CREATE: storing it ---- */

static int get_token(const struct change *change, struct sql_body *body, struct sql_delegation *token) {
    if (!change->command->renewer) {
        sql_fail(change->error, "55000",
                 "continuous queries are not set up for a cluster with an authorizer");
        sql_add_detail(change->error, "They run with a delegation token of their creator, which a user of "
                                      "the web processes must renew.");
        return sql_add_hint(change->error,
                            "Set " CONFIG_SQL "continuous.username and " CONFIG_SQL "continuous.password.");
    }
    if (sql_delegation_create(change->cluster, NULL, change->command->renewer, token, change->error))
        return OE_INVALID;

    body->owner = token->owner;
    body->token = token->id;
    body->issued_ms = token->issued_ms;
    body->expires_ms = token->ends_ms;
    return 0;
}

static int fail_duplicate(const struct change *change) {
    if (!node_flag(change->command->node, "if_not_exists"))
        return sql_fail(change->error, "42710", "continuous query \"%s\" already exists", change->name);
    sql_fail(change->command->notice, "42710", "continuous query \"%s\" already exists, skipping",
             change->name);
    return 0;
}

static int check_room(const struct change *change) {
    if (change->definitions.all.n < SQL_QUERIES_MAX) return 0;
    return sql_fail(change->error, "54000", "a cluster can have at most %d continuous queries",
                    SQL_QUERIES_MAX);
}

/* Without an authorizer, anybody can drop the queries of others. */
static int check_share(struct change *change, const char *owner) {
    struct sql_queries *all = &change->definitions.all;
    int own = 0;
    vec_each (definition, all) own += !strcmp((*definition)->body.owner, owner);
    if (!change->has_authorizer || own < share_of(SQL_QUERIES_MAX, all->n - own, SHARE_PERCENT)) return 0;

    sql_fail(change->error, "54000", "\"%s\" has too many continuous queries", owner);
    return sql_add_hint(change->error, "Drop one. The rest of a cluster's %d is kept for other users.",
                        SQL_QUERIES_MAX);
}

struct creation {
    struct change *change;
    struct sql_definition definition;
    bool is_new; /* otherwise it replaces the query with its id */
};

/* The statement has looked at the definitions before, but that may have been seconds ago. */
static int decide_creation(void *context, struct state_batch *batch, struct sql_error *error) {
    struct creation *creation = context;
    struct change *change = creation->change;
    const struct sql_definition *old = sql_definitions_by_name(&change->definitions, change->name);
    change->old = old;
    change->has_records = false;

    if (creation->is_new) {
        if (old) return fail_duplicate(change);
        if (check_room(change) || check_share(change, creation->definition.body.owner)) return OE_INVALID;
    } else {
        if (!old || strcmp(old->body.id, creation->definition.body.id) != 0)
            return sql_fail(error, "40001", "continuous query \"%s\" has been dropped meanwhile",
                            change->name);
        if (check_owner(change)) return OE_INVALID;
        creation->definition.is_paused = old->is_paused;
    }

    sql_queries_add_definition(batch, &creation->definition, creation->is_new ? "create" : "replace");
    change->has_records = true;
    return 0;
}

static int write_definition(struct change *change, const struct sql_body *body,
                            const struct sql_delegation *token) {
    struct strbuf text, signature;
    strbuf_init(&text, SQL_BODY_MAX);
    strbuf_init(&signature, SQL_TOKEN_TEXT);
    sql_body_write(body, &text);
    if (token->hmac_len) sql_delegation_sign(token, strbuf_str(&text), &signature);

    struct creation creation = {change, {*body, strbuf_str(&text), strbuf_str(&signature)}, !change->old};
    int err;
    if (strbuf_ok(&text) && strbuf_ok(&signature))
        err = sql_definitions_change(&change->definitions, decide_creation, &creation, change->error);
    else
        err = sql_fail(change->error, "54000", "the definition of a continuous query can have at most %d KB",
                       SQL_BODY_MAX >> 10);
    strbuf_free(&text);
    strbuf_free(&signature);
    return err;
}

static void tell_expiry(const struct change *change, const struct sql_body *body) {
    struct strbuf time;
    strbuf_init(&time, SQL_TOKEN_TEXT);
    int64_t us = body->expires_ms < INT64_MAX / 1024 ? body->expires_ms * 1000 : SQL_TIMESTAMP_INFINITY;
    sql_value_write(SQL_TIMESTAMPTZ, SQL_FORMAT_TEXT, &(struct sql_value){.integer = us},
                    change->command->context, &time);
    sql_fail(change->command->notice, "00000",
             "the query runs as \"%s\", with a delegation token that ends at %s", body->owner,
             strbuf_str(&time));
    sql_add_hint(change->command->notice,
                 "The token is replaced in time if \"%s\" has CreateTokens on User:%s. Otherwise repeat "
                 "CREATE OR REPLACE before then.",
                 change->command->renewer, body->owner);
    strbuf_free(&time);
}

/* Others, such as the users of an identity provider, are not the cluster's to delete. */
static bool logs_in_by_scram(const struct change *change, const char *user) {
    const struct client_security *security = change->cluster->options.security;
    return security && security->mechanism && sasl_mechanism_scram(security->mechanism) &&
           security->who.user && !strcmp(security->who.user, user);
}

static int store_query(struct change *change, struct sql_stream *stream, struct sql_body *body,
                       struct sql_delegation *token) {
    bool is_new = !change->old, is_stored = false, may_be_stored = false;
    int err = change->has_authorizer ? get_token(change, body, token) : 0;
    body->has_password = logs_in_by_scram(change, body->owner);
    if (!err && is_new) err = store_first_places(change, stream, body);
    if (!err) err = sql_definitions_prepare(&change->definitions, &change->warning, change->error);
    if (!err) {
        err = write_definition(change, body, token);
        may_be_stored = err && !strcmp(change->error->state, "58030");
        is_stored = !err && change->has_records;
    }
    if (is_stored && !is_new) revoke_old_tokens(change);

    if (is_stored && token->hmac_len) tell_expiry(change, body);
    if (is_stored || may_be_stored) return err;

    char group[SQL_GROUP_SIZE];
    sql_body_group(body, group);
    if (is_new && body->partitions_n) delete_group(change, group);
    if (token->hmac_len) sql_delegation_revoke(change->cluster, token);
    return err;
}

static int create_query(struct change *change, struct sql_stream *stream, const struct sql_sink *sink) {
    if (change->old && !node_flag(change->command->node, "replace")) return fail_duplicate(change);
    if (!change->old && check_room(change)) return OE_INVALID;

    struct sql_body body;
    if (check_target(change, sink) || describe_query(change, stream, sink, &body) ||
        (change->old && keep_old_place(change, &body)))
        return OE_INVALID;

    struct sql_delegation token = {0};
    int err = store_query(change, stream, &body, &token);
    sql_delegation_wipe(&token);
    return err;
}

int sql_continuous_create(const struct sql_command *command, struct sql_stream *stream,
                          const struct sql_sink *sink, struct sql_error *error) {
    struct change change;
    int err = begin_change(&change, command, error);
    return end_change(&change, err ?: create_query(&change, stream, sink));
}

/* ---- ALTER and DROP ---- */

static int fail_missing(const struct change *change) {
    if (!node_flag(change->command->node, "missing_ok")) {
        const struct sql_queries *all = &change->definitions.all;
        struct suggestion nearest = suggest_for_name(change->name);
        for (int i = 0; i < all->n; i++) suggest_try(&nearest, all->at[i]->body.name);

        sql_fail(change->error, "42704", "continuous query \"%s\" does not exist", change->name);
        if (nearest.best) sql_add_hint(change->error, "Perhaps you meant \"%s\".", nearest.best);
        return OE_INVALID;
    }

    sql_fail(change->command->notice, "00000", "continuous query \"%s\" does not exist, skipping",
             change->name);
    return 0;
}

/* Waits until the group has members, or has none. false: that was not seen in time. */
static bool await_members(const struct change *change, const char *group, bool are_wanted, int64_t ms) {
    struct pooled_client *pooled = pooled_client_take(&change->cluster->pool);
    int64_t until_ms = clock_mono_ms() + ms;
    bool is_seen = false;

    for (struct sql_error ignored; !is_seen && clock_mono_ms() < until_ms;) {
        struct group_view view;
        bool is_missing;
        arena_reset(&pooled->admin.arena);
        if (sql_check_cancelled(change->cluster->is_cancelled, &ignored) ||
            group_ask(&pooled->admin, group, &view, &is_missing))
            break;
        is_seen = (!is_missing && view.members_n) == are_wanted;
        if (!is_seen) clock_sleep_ms(PAUSE_MS);
    }
    pooled_client_return(pooled);
    return is_seen;
}

/* A process leaves the group after its last transaction. */
static void wait_until_stopped(const struct change *change, const char *group) {
    if (!await_members(change, group, false, WAIT_MS))
        sql_fail(change->command->notice, "00000", "continuous query \"%s\" may keep running for a moment",
                 change->name);
}

/* For a decision: finds the query again, and checks that the user may change it. After 0, change->old is NULL
 * if the query is missing and the statement allows that. */
static int find_own_query(struct change *change) {
    change->old = sql_definitions_by_name(&change->definitions, change->name);
    return change->old ? check_owner(change) : fail_missing(change);
}

/* A query can be stopped even if its topic is unsafe, so whatever is wrong with that is only a warning. */
static int change_existing(struct change *change, sql_decision *decide) {
    if (!change->old) return fail_missing(change);

    struct sql_error ignored;
    (void)sql_definitions_prepare(&change->definitions, &change->warning, &ignored);
    return sql_definitions_change(&change->definitions, decide, change, change->error);
}

/* The body stays as it was signed, so RESUME lends nobody's rights to a text that they have not written. */
static int decide_alteration(void *context, struct state_batch *batch, struct sql_error *error) {
    struct change *change = context;
    int err = find_own_query(change);
    const struct sql_definition *old = change->old;
    if (err || !old) return err;

    struct sql_definition altered = {old->body, old->body_text, old->signature,
                                     node_flag(change->command->node, "pause")};
    sql_queries_add_definition(batch, &altered, altered.is_paused ? "pause" : "resume");
    return 0;
}

static int alter_query(struct change *change) {
    int err = change_existing(change, decide_alteration);
    if (err || !change->old || !node_flag(change->command->node, "pause")) return err;

    char group[SQL_GROUP_SIZE];
    sql_body_group(&change->old->body, group);
    wait_until_stopped(change, group);
    return 0;
}

static int decide_removal(void *context, struct state_batch *batch, struct sql_error *error) {
    struct change *change = context;
    int err = find_own_query(change);
    if (!err && change->old) sql_queries_add_removal(batch, &change->old->body);
    return err;
}

static int drop_query(struct change *change) {
    int err = change_existing(change, decide_removal);
    if (err || !change->old) return err;

    char group[SQL_GROUP_SIZE];
    sql_body_group(&change->old->body, group);
    wait_until_stopped(change, group);
    delete_group(change, group);
    revoke_old_tokens(change);
    return 0;
}

int sql_continuous_alter(const struct sql_command *command, struct sql_error *error) {
    struct change change;
    int err = begin_change(&change, command, error);
    return end_change(&change, err ?: alter_query(&change));
}

int sql_continuous_drop(const struct sql_command *command, struct sql_error *error) {
    struct change change;
    int err = begin_change(&change, command, error);
    return end_change(&change, err ?: drop_query(&change));
}

/* ---- does anything run it? ---- */

/* Another query that should be running shows at once whether any does, so a script waits only once. */
static bool are_queries_run(struct change *change) {
    char group[SQL_GROUP_SIZE];

    vec_each (each, &change->definitions.all) {
        const struct sql_definition *other = *each;
        if (other == change->old || other->is_paused || sql_failure_is_current(&other->failure)) continue;

        sql_body_group(&other->body, group);
        return await_members(change, group, true, PAUSE_MS);
    }

    sql_body_group(&change->old->body, group);
    return await_members(change, group, true, START_MS);
}

bool sql_continuous_stays_waiting(const struct sql_command *command, struct sql_error *warning) {
    struct change change;
    struct sql_error ignored;
    bool is_waiting = !begin_change(&change, command, &ignored) && change.old && !change.old->is_paused &&
                      !are_queries_run(&change);

    if (is_waiting)
        sql_fail(warning, "01000",
                 "continuous query \"%s\" is not running yet: it needs a node with ottla.sql.listeners or a "
                 "console with ottla.sql.continuous.max, and with logins ottla.sql.continuous.username",
                 change.name);

    end_change(&change, 0);
    return is_waiting;
}
