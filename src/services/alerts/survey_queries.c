/* The survey's step for continuous queries. It reads their topic, so it needs no SQL listener. */
#include "services/alerts/survey.h"
#include "services/sql/stored/queries.h"

static void count_failures(const struct state_table *table, struct survey *out) {
    struct sql_queries queries = {0};
    sql_queries_load(&queries, table);

    vec_each (query, &queries) {
        const struct sql_failure *failure = &(*query)->failure;
        if ((*query)->is_paused || !sql_failure_is_current(failure)) continue;
        out->queries.failed += failure->is_final;
        out->queries.retrying += !failure->is_final;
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
        count_failures(&table, out);
        state_table_unlock(&table);
    }
    state_table_free(&table);
}
