/* One step of a streaming query: a snapshot of the cluster, and the plan for it. Tables change their
 * columns, so each step compiles the query again. One thread; blocks. */
#ifndef OTTLA_SERVICES_SQL_CONTINUOUS_STEP_H
#define OTTLA_SERVICES_SQL_CONTINUOUS_STEP_H

#include "services/sql/compiler/compiler.h"
#include "services/sql/tables/table.h"
#include "services/sql/tables/tables.h"

/* What it points to outlives its steps. */
struct sql_stream_query {
    struct sql_tables *tables;
    struct sql_context context; /* each step has its own catalog and times */
    const struct jvalue *select;
    const uint32_t *parameter_types; /* as in struct sql_compilation */
    int parameters_n;
    bool takes_parameters;
    const struct sql_value *parameters;
    int64_t grace_us;     /* how long a window stays open after its end */
    int64_t recompute_us; /* how long after that a late record has it computed again */
    int64_t lookup_bytes; /* for all the tables that it keeps */
};

/* It must not move. */
struct sql_step {
    const struct sql_stream_query *query;
    struct sql_context context;
    struct sql_environment environment;
    struct sql_streaming windows;
    bool has_tombstones; /* among the records that it reads */
    bool passes_deletes; /* as in struct sql_compilation; the output sets it */
    struct sql_plan plan;
    struct arena arena;
};

void sql_step_open(struct sql_step *step, const struct sql_stream_query *query);
void sql_step_close(struct sql_step *step); /* a zeroed one is allowed */
/* Also again. targets: as in struct sql_compilation. */
int sql_step_compile(struct sql_step *step, const struct sql_column *targets, int targets_n,
                     struct sql_error *error);
/* The fields that a compiled step uses keep their JSON types from now on, whatever later records have. */
void sql_step_fix_types(const struct sql_step *step);
/* public.TOPIC; NULL after an error. */
const struct sql_table *sql_step_find_topic(struct sql_step *step, const char *topic,
                                            struct sql_error *error);

/* Each scan of a step's plan is of a topic. */
static inline const struct sql_table *sql_step_table(const struct sql_step *step, int scan) {
    return (const struct sql_table *)step->plan.scans[scan].relation;
}

#endif
