/* DuckDB's instance, and the thread that interrupts it.
 *
 * Only the compiler's text reaches DuckDB, so the settings here are a second wall: no files but the spill
 * folder, no network, no extensions, and no way to change any of that. The kernel is the third
 * (services/sql/libraries/confinement.h). */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/io/clock.h"
#include "base/io/process/process.h"
#include "base/mem.h"
#include "services/sql/engine/internal.h"

enum { WATCH_EVERY_MS = 10, WATCH_WAITING_MS = 100, WATCHER_STACK = 256 * 1024, NUMBER_MAX = 32 };

/* ---- the watcher: a step of DuckDB can take hours, and a context's flag wakes nobody ---- */

/* A statement that only waits, for the cluster or in pg_sleep, is looked at less often. Many of those would
 * otherwise wake the machine thousands of times a second, which delays the other services' requests. */
static int64_t next_pause_ms(int64_t pause_ms, int64_t *cpu_ms) {
    int64_t before_ms = *cpu_ms;
    *cpu_ms = process_cpu_ms();

    bool has_worked = *cpu_ms - before_ms > 1 + pause_ms / 20;
    if (has_worked) return WATCH_EVERY_MS;
    return pause_ms < WATCH_WAITING_MS ? pause_ms + WATCH_EVERY_MS : WATCH_WAITING_MS;
}

static void *watch(void *argument) {
    struct sql_engine *engine = argument;
    int64_t pause_ms = WATCH_EVERY_MS, cpu_ms = 0;
    mutex_lock(&engine->lock);
    while (!engine->is_closing) {
        struct sql_query *query = engine->running;
        engine->is_watcher_idle = !query;
        if (query && private_dir_is_crowding(engine->spill, engine->spill_reserve_bytes))
            query->lacks_space = true;

        if (!query) {
            cond_wait(&engine->changed, &engine->lock);
            if (engine->is_closing) break;
            pause_ms = 0;
        } else if (query->lacks_space || query_is_cancelled(query) ||
                   (query->deadline_ms && clock_mono_ms() > query->deadline_ms)) {
            duck.connection_interrupt(query->connection, NULL);
        }

        engine->is_watcher_idle = false;
        pause_ms = next_pause_ms(pause_ms, &cpu_ms);
        cond_wait_until(&engine->changed, &engine->lock, clock_mono_ns() + pause_ms * INT64_C(1000000));
    }
    mutex_unlock(&engine->lock);
    return NULL;
}

void engine_enter(struct sql_query *query) {
    struct sql_engine *engine = query->engine;
    mutex_lock(&engine->lock);
    engine->running = query;
    if (engine->is_watcher_idle) cond_signal(&engine->changed);
    mutex_unlock(&engine->lock);
}

void engine_leave(struct sql_query *query) {
    mutex_lock(&query->engine->lock);
    query->engine->running = NULL;
    mutex_unlock(&query->engine->lock);
}

struct sql_query *engine_find_bound_query(struct duck_info *arguments, int *number,
                                          struct duck_error **failure) {
    void *engine;
    struct duck_value *value = NULL;
    int code = duck.function_bind_get_user_data(arguments, &engine, failure) ||
               duck.function_bind_get_arg_value(arguments, 0, &value, failure) ||
               duck.value_get_int(value, number, failure);
    duck.value_destroy(&value);
    if (code) return NULL;

    struct sql_query *query = ((struct sql_engine *)engine)->running;
    ASSERT(query);
    return query;
}

/* ---- the instance ---- */

static int create_instance(struct sql_engine *engine, const struct sql_engine_limits *limits,
                           struct duck_error **failure) {
    char memory[NUMBER_MAX], threads[NUMBER_MAX];
    snprintf(memory, sizeof memory, "%" PRId64 "B", limits->memory_bytes);
    snprintf(threads, sizeof threads, "%d", limits->threads > 0 ? limits->threads : 1);

    const char *const options[][2] = {
        {"max_memory", memory},
        {"temp_directory", engine->spill->path}, /* empty: it does not spill */
        {"threads", threads},
        {"async_threads", "0"},
        {"pin_threads", "off"},
        {"autoinstall_known_extensions", "false"},
        {"autoload_known_extensions", "false"},
        {"allow_community_extensions", "false"},
        {"allow_persistent_secrets", "false"},
        /* The instance holds no data, so an internal error need not end more than its statement. */
        {"disable_database_invalidation", "true"},
        /* The first would take two scans with different bounds for the same, since it does not see those. The
         * second mixes up the columns of a ROLLUP in a correlated subquery. The third loses an outer column
         * that a lateral subquery only passes on. */
        {"disabled_optimizers", "common_subplan,grouping_sets,projection_pullup"},
        /* As in PostgreSQL. */
        {"integer_division", "true"},
        {"default_null_order", "nulls_last_on_asc_first_on_desc"},
        {"ieee_floating_point_ops", "false"},
    };
    enum { OPTIONS = sizeof options / sizeof *options };

    struct duck_str names[OPTIONS], values[OPTIONS];
    for (int i = 0; i < OPTIONS; i++) {
        names[i] = duck_str_of(options[i][0]);
        values[i] = duck_str_of(options[i][1]);
    }
    return duck.environment_create(&engine->environment, failure) ||
           duck.instance_create_with_options(engine->environment, names, values, OPTIONS, &engine->instance,
                                             failure);
}

static int set_option(struct duck_config *config, const char *name, const char *value,
                      struct duck_error **failure) {
    struct duck_str name_text = duck_str_of(name), value_text = duck_str_of(value);
    return duck.config_set_option_text(config, &name_text, &value_text, DUCK_SETTING_SCOPE_GLOBAL, failure);
}

/* DuckDB reads the setting as a list in its own text form. */
static int allow_path(struct duck_config *config, const char *setting, const char *path,
                      struct duck_error **failure) {
    struct strbuf list;
    strbuf_init(&list, SIZE_MAX);
    strbuf_adds(&list, "['");
    for (const char *c = path; *c; c++) {
        if (*c == '\'' || *c == '\\') strbuf_adds(&list, "\\");
        strbuf_add(&list, c, 1);
    }
    strbuf_adds(&list, "']");

    int code = set_option(config, setting, strbuf_str(&list), failure) ||
               set_option(config, "TimeZone", "UTC", failure);
    strbuf_free(&list);
    return code;
}

static int allow_folder(struct duck_config *config, const char *folder, struct duck_error **failure) {
    return allow_path(config, "allowed_directories", folder, failure) ||
           set_option(config, "allowed_configs", "[max_memory]", failure) ||
           /* Files are replaced under their names. */
           set_option(config, "enable_external_file_cache", "false", failure) ||
           /* These would gather 2,048 rows, however large each is. */
           set_option(config, "enable_caching_operators", "false", failure) ||
           /* Values must come from a file's rows: its statistics know neither NaN nor the sign of zero. */
           set_option(config, "disabled_optimizers", "statistics_propagation", failure);
}

static int lock_instance(struct sql_engine *engine, const struct sql_engine_limits *limits,
                         struct duck_error **failure) {
    /* As an option of the start, this limit is accepted and has no effect. */
    char spill[NUMBER_MAX];
    snprintf(spill, sizeof spill, "%" PRId64 "B", limits->spill_bytes);

    struct duck_config *config;
    return duck.instance_get_config(engine->instance, &config, failure) ||
           set_option(config, "max_temp_directory_size", spill, failure) ||
           (engine->output_path && allow_path(config, "allowed_paths", engine->output_path, failure)) ||
           (limits->folder && allow_folder(config, limits->folder, failure)) ||
           set_option(config, "enable_external_access", "false", failure) ||
           set_option(config, "lock_configuration", "true", failure);
}

static int start_engine(struct sql_engine *engine, const struct sql_engine_limits *limits,
                        struct sql_error *error) {
    struct duck_error *failure = NULL;
    struct duck_factory *factory;
    if (create_instance(engine, limits, &failure) ||
        duck.instance_get_factory(engine->instance, &factory, &failure))
        return failure_report(&failure, error);
    if (vector_types_create(&engine->types, factory, error)) return OE_INVALID;

    struct duck_connection *connection = NULL;
    int code = duck.connection_create(engine->instance, &connection, &failure) ||
               scan_register(engine, connection, &failure) || call_register(engine, connection, &failure) ||
               numeric_sum_register(engine, connection, &failure) || lock_instance(engine, limits, &failure);
    duck.connection_destroy(&connection);
    if (code) return failure_report(&failure, error);

    engine->has_watcher = !thread_start(&engine->watcher, "sql-watcher", WATCHER_STACK, watch, engine);
    return engine->has_watcher ? 0 : sql_fail(error, "53000", "could not start a thread");
}

int sql_engine_open(const struct sql_engine_limits *limits, struct sql_engine **out,
                    struct sql_error *error) {
    *out = NULL;
    if (duck_load(error)) return OE_INVALID;

    struct sql_engine *engine = xcalloc(1, sizeof *engine);
    mutex_init(&engine->lock);
    cond_init(&engine->changed);
    if (limits->output_path) engine->output_path = xstrdup(limits->output_path);

    /* Without the folder, only statements that outgrow the memory fail. */
    if (limits->spill_bytes > 0 && !limits->spill) private_dir_reserve(&engine->own_spill, SQL_SPILL_NAME);
    engine->spill = limits->spill ? limits->spill : &engine->own_spill;
    engine->memory_bytes = limits->memory_bytes;
    engine->spill_reserve_bytes = limits->spill_reserve_bytes;

    if (start_engine(engine, limits, error)) {
        sql_engine_close(engine);
        return OE_INVALID;
    }
    *out = engine;
    return 0;
}

void sql_engine_close(struct sql_engine *engine) {
    if (!engine) return;
    sql_query_end(engine->direct);

    mutex_lock(&engine->lock);
    engine->is_closing = true;
    cond_signal(&engine->changed);
    mutex_unlock(&engine->lock);
    if (engine->has_watcher) thread_join(&engine->watcher);

    vector_types_destroy(&engine->types);
    duck.instance_destroy(&engine->instance);
    duck.environment_destroy(&engine->environment);
    private_dir_release(&engine->own_spill);

    cond_destroy(&engine->changed);
    mutex_destroy(&engine->lock);
    free(engine->output_path);
    free(engine);
}
