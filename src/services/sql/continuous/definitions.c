#include "services/sql/continuous/definitions.h"

#include <stdio.h>

#include "base/mem.h"
#include "client/state/topic.h"
#include "kafka/wire/kerr.h"
#include "services/sql/tables/commit.h"
#include "services/sql/tables/layout.h"

_Static_assert((int)SQL_QUERY_NAME_BYTES == (int)SQL_NAME_BYTES,
               "every name that the grammar takes is stored");

static int fail_topic(struct sql_error *error, int16_t code, const struct state_message *message) {
    switch (code) {
    case KERR_TOPIC_AUTHORIZATION_FAILED:
        sql_fail(error, "42501", "permission denied for table " SQL_QUERIES_TOPIC);
        return sql_add_hint(error,
                            "It takes an ACL that names this topic: Read to see continuous queries, and "
                            "also Write and Create to change them. A rule for * is not enough.");
    case KERR_CORRUPT_MESSAGE: return sql_fail(error, "XX001", "%s", message->text);
    case KERR_INVALID_CONFIG: return sql_fail(error, "55000", "%s", message->text);
    case KERR_OUT_OF_ORDER_SEQUENCE_NUMBER: return sql_fail(error, "40001", "%s", message->text);
    default: return sql_fail(error, sql_state_of_code(code), "%s", message->text);
    }
}

/* ---- reading ---- */

static struct state_table *table_of(struct sql_definitions *definitions) {
    if (!definitions->table) {
        definitions->table = xmalloc(sizeof *definitions->table);
        state_table_init(definitions->table, &state_topics[STATE_QUERIES]);
        definitions->table->is_cancelled = definitions->cluster->is_cancelled;
    }
    return definitions->table;
}

void sql_definitions_free(struct sql_definitions *definitions) {
    sql_queries_free(&definitions->all);
    if (definitions->table) state_table_free(definitions->table);
    free(definitions->table);
    *definitions = (struct sql_definitions){definitions->cluster};
}

/* The table is locked. */
static void follow_table(struct sql_definitions *definitions) {
    const struct state_table *table = definitions->table;
    if (definitions->version != table->version) sql_queries_load(&definitions->all, table);
    definitions->version = table->version;
    definitions->has_topic = table->exists;
    definitions->is_mirror = table->is_mirror;
}

int sql_definitions_read(struct sql_definitions *definitions, struct sql_error *error) {
    struct state_message message;
    struct pooled_client *pooled = pooled_client_take(&definitions->cluster->pool);
    int16_t code =
        state_table_lock(table_of(definitions), &pooled->admin, pooled->admin.timeout_ms, &message);
    pooled_client_return(pooled);
    if (code)
        return sql_check_cancelled(definitions->cluster->is_cancelled, error)
                   ?: fail_topic(error, code, &message);

    follow_table(definitions);
    state_table_unlock(definitions->table);
    return 0;
}

const struct sql_definition *sql_definitions_by_id(const struct sql_definitions *definitions,
                                                   const char *id) {
    for (int i = 0; i < definitions->all.n; i++)
        if (!strcmp(definitions->all.at[i]->body.id, id)) return definitions->all.at[i];
    return NULL;
}

const struct sql_definition *sql_definitions_by_name(const struct sql_definitions *definitions,
                                                     const char *name) {
    for (int i = 0; i < definitions->all.n; i++)
        if (!strcmp(definitions->all.at[i]->body.name, name)) return definitions->all.at[i];
    return NULL;
}

/* ---- changing ---- */

int sql_definitions_prepare(struct sql_definitions *definitions, struct state_message *warning,
                            struct sql_error *error) {
    struct pooled_client *pooled = pooled_client_take(&definitions->cluster->pool);
    int16_t code = state_topic_prepare(&state_topics[STATE_QUERIES], &pooled->admin, warning);
    pooled_client_return(pooled);
    return code ? fail_topic(error, code, warning) : 0;
}

static int change_table(struct sql_definitions *definitions, state_decision *decide, void *context,
                        struct sql_error *error) {
    struct state_message message;
    struct pooled_client *pooled = pooled_client_take(&definitions->cluster->pool);
    int16_t code = state_table_change(table_of(definitions), &pooled->admin, decide, context,
                                      pooled->admin.timeout_ms, &message);
    pooled_client_return(pooled);
    return code ? fail_topic(error, code, &message) : 0;
}

struct deciding {
    struct sql_definitions *definitions;
    sql_decision *decide;
    void *context;
    struct sql_error *error;
    int err; /* result of the last decision */
};

static bool call_decision(void *context, const struct state_table *table, struct state_batch *batch) {
    struct deciding *deciding = context;
    follow_table(deciding->definitions);
    deciding->err = deciding->decide(deciding->context, batch, deciding->error);
    return !deciding->err;
}

int sql_definitions_change(struct sql_definitions *definitions, sql_decision *decide, void *context,
                           struct sql_error *error) {
    struct deciding deciding = {definitions, decide, context, error};
    return change_table(definitions, call_decision, &deciding, error) ?: deciding.err;
}

/* What a supervisor notes about a query: a grant, or else a failure or its end. */
struct remark {
    const struct sql_definition *definition;
    const struct sql_grant *grant;
    const struct sql_failure *failure;
    bool is_outdated;
};

static bool decide_remark(void *context, const struct state_table *table, struct state_batch *batch) {
    struct remark *remark = context;
    remark->is_outdated = !sql_definition_is_current(remark->definition, table);
    if (remark->is_outdated) return false;

    if (remark->grant)
        sql_queries_add_grant(batch, remark->definition, remark->grant);
    else
        sql_queries_add_failure(batch, remark->definition, remark->failure);
    return true;
}

static int write_remark(struct sql_definitions *definitions, struct remark remark, struct sql_error *error) {
    if (change_table(definitions, decide_remark, &remark, error)) return OE_INVALID;
    if (!remark.is_outdated) return 0;
    return sql_fail(error, "40001", "continuous query \"%s\" has been changed meanwhile",
                    remark.definition->body.name);
}

int sql_definitions_put_grant(struct sql_definitions *definitions, const struct sql_definition *definition,
                              const struct sql_grant *grant, struct sql_error *error) {
    return write_remark(definitions, (struct remark){definition, .grant = grant}, error);
}

int sql_definitions_report(struct sql_definitions *definitions, const struct sql_definition *definition,
                           const struct sql_failure *failure, struct sql_error *error) {
    return write_remark(definitions, (struct remark){definition, .failure = failure}, error);
}
