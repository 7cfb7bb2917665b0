#include "services/sql/continuous/step.h"

#include "base/io/clock.h"
#include "services/sql/catalog/catalog.h"

enum { MEMORY_MAX = 512 << 20 };

void sql_step_open(struct sql_step *step, const struct sql_stream_query *query) {
    *step = (struct sql_step){query, query->context};
    step->context.transaction_us = step->context.statement_us = clock_wall_ms() * 1000;
    arena_init(&step->arena, MEMORY_MAX);
    sql_catalog_open(query->tables, &step->context, &step->environment);
}

void sql_step_close(struct sql_step *step) {
    sql_catalog_close(step->context.catalog);
    arena_free(&step->arena);
    *step = (struct sql_step){0};
}

int sql_step_compile(struct sql_step *step, const struct sql_column *targets, int targets_n,
                     struct sql_error *error) {
    const struct sql_stream_query *query = step->query;
    struct sql_compilation compilation = {.environment = &step->environment,
                                          .parameters = query->parameter_types,
                                          .parameters_n = query->parameters_n,
                                          .takes_parameters = query->takes_parameters,
                                          .targets = targets,
                                          .targets_n = targets_n,
                                          .arena = &step->arena,
                                          .streaming = &step->windows,
                                          .passes_deletes = targets && step->passes_deletes};
    return sql_compile(&compilation, query->select, &step->plan, error);
}

void sql_step_fix_types(const struct sql_step *step) {
    for (int scan = 0; scan < step->plan.scans_n; scan++) {
        const struct sql_table *table = sql_step_table(step, scan);
        const struct sql_layout *layout = table->layout;

        mutex_lock(table->sample_lock);
        for (int i = 0; i < layout->fields_n; i++) {
            const struct sql_column *column = &layout->columns[i];
            if (step->plan.scans[scan].is_used[i] && column->is_guessed && !column->is_untyped)
                sql_fields_assume(&table->sample->fields, layout->fields[i].name,
                                  column->number_type ?: column->type.oid);
        }
        mutex_unlock(table->sample_lock);
    }
}

const struct sql_table *sql_step_find_topic(struct sql_step *step, const char *topic,
                                            struct sql_error *error) {
    const struct sql_relation *relation;
    if (step->environment.find_relation(&step->context, "public", topic, &relation, error)) return NULL;
    return (const struct sql_table *)relation;
}
