/* The survey's step for continuous queries. It reads their topic, so it needs no SQL listener. A process that
 * is gone or cannot log in stores no failure there, so it also asks whether each query's group has members.
 * Whether those advance is a matter for the rules about groups. */
#include "api/describe_causes.h"
#include "base/io/clock.h"
#include "kafka/wire/kerr.h"
#include "services/health/survey/survey.h"
#include "services/sql/stored/queries.h"

enum { TIMEOUT_MS = 3000 }; /* for all queries together */

/* Returns for how long the group has been empty: 0 if it is not, INT64_MAX if nobody remembers a member, and
 * -1 if its coordinator does not tell. */
static int64_t ask_idle_ms(struct admin *a, const char *group) {
    struct describe_causes_request q;
    struct describe_causes_response r;
    describe_causes_request_init(&q);
    q.group_id = kstr_of(group);
    struct client_call call = {.key = API_DESCRIBE_CAUSES,
                               .target = CLIENT_GROUP,
                               .name = group,
                               .request = &q,
                               .response = &r,
                               .timeout_ms = TIMEOUT_MS,
                               .arena = &a->arena};
    if (client_do(a->client, &call) || !r.progress) return -1;

    if (r.progress->error_code) return r.progress->error_code == KERR_GROUP_ID_NOT_FOUND ? INT64_MAX : -1;
    if (r.progress->members) return 0;
    return r.progress->left_ms < 0 ? INT64_MAX : r.progress->left_ms;
}

static void see_runner(struct admin *a, const struct sql_definition *query, bool has_time,
                       struct seen_queries *out) {
    char group[SQL_GROUP_SIZE];
    sql_body_group(&query->body, group);
    int64_t idle_ms = has_time ? ask_idle_ms(a, group) : -1;

    /* One that was just created or resumed has not been expected to run for longer than that. */
    int64_t wanted_ms = clock_wall_ms() - query->changed_ms;
    if (idle_ms > 0 && idle_ms > wanted_ms) idle_ms = wanted_ms > 0 ? wanted_ms : 0;

    if (idle_ms)
        out->idle[out->idle_n++] = (struct seen_idle_query){admin_cstr(a, kstr_of(query->body.name)),
                                                            admin_cstr(a, kstr_of(group)), idle_ms};
}

static struct seen_failing_query see_failure(const struct surveyor *s, struct admin *a,
                                             const struct sql_body *body) {
    char group[SQL_GROUP_SIZE];
    sql_body_group(body, group);
    struct seen_failing_query query = {admin_cstr(a, kstr_of(body->name)), admin_cstr(a, kstr_of(group))};

    const char *topics[] = {body->source, body->target};
    for (int i = 0; i < 2; i++)
        if (*topics[i] && !hashmap_get(&s->topics, topics[i], strlen(topics[i])))
            query.missing = admin_cstr(a, kstr_of(topics[i]));
    return query;
}

static void see_queries(const struct surveyor *s, struct admin *a, const struct state_table *table,
                        struct seen_queries *out) {
    struct sql_queries queries = {0};
    sql_queries_load(&queries, table);
    out->idle = arena_calloc(&a->arena, (size_t)queries.n + 1, sizeof *out->idle);
    out->failing = arena_calloc(&a->arena, (size_t)queries.n + 1, sizeof *out->failing);
    out->paused_groups = arena_calloc(&a->arena, (size_t)queries.n + 1, sizeof *out->paused_groups);
    out->is_known = out->idle && out->failing && out->paused_groups;
    int64_t deadline_ms = clock_mono_ms() + TIMEOUT_MS;

    for (int i = 0; out->is_known && i < queries.n; i++) {
        const struct sql_definition *query = queries.at[i];
        if (query->is_paused) {
            char group[SQL_GROUP_SIZE];
            sql_body_group(&query->body, group);
            out->paused_groups[out->paused_n++] = admin_cstr(a, kstr_of(group));
        } else if (sql_failure_is_current(&query->failure)) {
            out->failed += query->failure.is_final;
            out->retrying += !query->failure.is_final;
            if (s->is_single) out->failing[out->failing_n++] = see_failure(s, a, &query->body);
        } else if (!table->is_mirror) { /* a standby runs none */
            see_runner(a, query, clock_mono_ms() < deadline_ms, out);
        }
    }
    sql_queries_free(&queries);
}

void survey_queries(const struct surveyor *s, struct admin *a, struct survey *out) {
    const struct topic_past *topic = hashmap_get(&s->topics, SQL_QUERIES_TOPIC, strlen(SQL_QUERIES_TOPIC));
    out->queries.is_known = !topic;
    bool leader_answers = topic && topic->partitions.n && topic->partitions.at[0].end >= 0;
    if (!leader_answers || topic->partitions.at[0].leader < 0) return;

    struct state_table table;
    struct state_message ignored;
    state_table_init(&table, &state_topics[STATE_QUERIES]);
    table.is_silent = survey_is_silent;
    table.ctx = &(struct survey_silence){s, out};
    out->queries.is_known = !state_table_lock(&table, a, 0, &ignored);
    if (out->queries.is_known) {
        see_queries(s, a, &table, &out->queries);
        state_table_unlock(&table);
    }
    state_table_free(&table);
}
