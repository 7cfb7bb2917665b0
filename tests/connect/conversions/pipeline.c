#include "pipeline.h"

#include "base/mem.h"
#include "services/connect/config/problems.h"
#include "services/connect/interfaces/converter.h"
#include "services/connect/interfaces/transform.h"
#include "services/connect/plugins/find.h"

enum { TRANSFORMS_MAX = 8, PARTS = CONVERTS_HEADERS + 1 };

/* One plug-in. The member of the union follows from where it is used. */
struct stage {
    union {
        const struct connect_plugin *plugin;
        const struct connect_converter *converter;
        const struct connect_transform *transform;
        const struct connect_predicate *predicate;
    };
    struct connect_config config;
    void *instance;
    void (*stop)(void *instance); /* NULL: it has not started */
};

struct pipeline {
    struct connect_task task;
    struct schema_store *registry;
    struct arena arena;
    struct stage readers[PARTS], writers[PARTS], transforms[TRANSFORMS_MAX], predicate;
    int transforms_n;
};

/* ---- opening ---- */

static struct schema_store *give_registry(struct connect_task *task) {
    return ((struct pipeline *)task)->registry;
}

static void keep_registry(struct connect_task *task) {}

static void ignore_warning(struct connect_task *task, const char *format, ...) {}

static void check_config(const struct stage *stage, struct connect_problems *problems) {
    const struct connect_config *config = &stage->config;

    for (int i = 0; i < config->settings_n; i++) {
        const struct connect_setting *setting = &config->settings[i];
        const struct connect_key *key = connect_key_find(config->keys, setting->name);
        if (key)
            connect_key_check(key, setting, setting->value, problems);
        else
            connect_problem_add(problems, setting->name, "Unknown key.");
    }

    for (const struct connect_key *key = config->keys; key->name; key++)
        if (key->flags & CONNECT_REQUIRED && !connect_config_text(config, key->name))
            connect_problem_add(problems, key->name, "Missing key.");
    if (!problems->all.n && stage->plugin->validate) stage->plugin->validate(config, NULL, problems);
}

static int read_stage(struct pipeline *pipeline, const struct jvalue *json, enum connect_kind kind,
                      struct stage *stage, struct connect_error *error) {
    stage->plugin = connect_plugin_find(jvalue_text(jvalue_get(json, "class")), 1u << kind);
    if (!stage->plugin) return connect_fail(error, OE_INVALID, "class: Unknown class.");

    struct connect_setting *settings = arena_calloc(&pipeline->arena, json->len, sizeof *settings);
    stage->config = (struct connect_config){stage->plugin->keys, settings};
    for (uint32_t i = 0; i < json->len; i++) {
        struct connect_setting setting = {json->members[i].name.text, jvalue_text(&json->members[i].value)};
        if (setting.value && strcmp(setting.name, "class") != 0)
            settings[stage->config.settings_n++] = setting;
    }

    struct connect_problems problems = {&pipeline->arena};
    check_config(stage, &problems);
    int err = problems.all.n
                  ? connect_fail(error, OE_INVALID, "%s: %s", problems.all.at->name, problems.all.at->text)
                  : 0;
    vec_free(&problems.all);
    return err;
}

static int start_converter(struct pipeline *pipeline, const struct jvalue *json, enum converter_part part,
                           struct stage *stage, struct connect_error *error) {
    int err = read_stage(pipeline, json, CONNECT_CONVERTER, stage, error);
    if (err) return err;
    if (!stage->converter->converts_headers && !pipeline->registry)
        return connect_fail(error, OE_INVALID, "class: There is no registry.");

    struct converter_use use = {part, !pipeline->transforms_n};
    err = stage->converter->start(&pipeline->task, &stage->config, use, &stage->instance, error);
    if (!err) stage->stop = stage->converter->stop;
    return err;
}

static int start_transforms(struct pipeline *pipeline, const struct jvalue *json,
                            struct connect_error *error) {
    const struct jvalue *all = jvalue_get(json, "transforms");
    if (jvalue_count(all) > TRANSFORMS_MAX) return connect_fail(error, OE_INVALID, "transforms: Too many.");

    for (uint32_t i = 0; i < jvalue_count(all); i++) {
        struct stage *stage = &pipeline->transforms[pipeline->transforms_n++];
        int err = read_stage(pipeline, &all->items[i], CONNECT_TRANSFORM, stage, error);
        if (!err)
            err = stage->transform->start(stage->transform, &pipeline->task, &stage->config, &stage->instance,
                                          error);
        if (err) return err;
        stage->stop = stage->transform->stop;
    }
    if (!jvalue_get(json, "predicate")) return 0;

    struct stage *stage = &pipeline->predicate;
    int err = read_stage(pipeline, jvalue_get(json, "predicate"), CONNECT_PREDICATE, stage, error);
    if (!err) err = stage->predicate->start(&stage->config, &stage->instance, error);
    if (!err) stage->stop = stage->predicate->stop;
    return err;
}

struct pipeline *pipeline_open(const struct jvalue *json, struct schema_store *registry,
                               struct connect_error *error) {
    struct pipeline *pipeline = xcalloc(1, sizeof *pipeline);
    pipeline->task.schemas = connect_schemas_create();
    pipeline->task.warn = ignore_warning;
    pipeline->task.hold_registry = give_registry;
    pipeline->task.release_registry = keep_registry;
    pipeline->registry = registry;
    arena_init(&pipeline->arena, SIZE_MAX / 2);

    int err = start_transforms(pipeline, json, error);
    for (enum converter_part part = CONVERTS_KEYS; part <= CONVERTS_HEADERS && !err; part++) {
        bool is_header = part == CONVERTS_HEADERS;
        err = start_converter(pipeline, jvalue_get(json, is_header ? "read_headers" : "read"), part,
                              &pipeline->readers[part], error);
        if (!err)
            err = start_converter(pipeline, jvalue_get(json, is_header ? "write_headers" : "write"), part,
                                  &pipeline->writers[part], error);
    }

    if (!err) return pipeline;
    pipeline_close(pipeline);
    return NULL;
}

static void stop_stages(const struct stage *stages, int n) {
    for (int i = 0; i < n; i++)
        if (stages[i].stop) stages[i].stop(stages[i].instance);
}

void pipeline_close(struct pipeline *pipeline) {
    stop_stages(pipeline->readers, PARTS);
    stop_stages(pipeline->writers, PARTS);
    stop_stages(pipeline->transforms, pipeline->transforms_n);
    stop_stages(&pipeline->predicate, 1);

    connect_schemas_destroy(pipeline->task.schemas);
    arena_free(&pipeline->arena);
    free(pipeline);
}

/* ---- running ---- */

static int read_record(const struct stage readers[PARTS], const struct raw_record *raw, struct arena *arena,
                       struct connect_record *record, struct connect_error *error) {
    const struct stage *keys = &readers[CONVERTS_KEYS], *values = &readers[CONVERTS_VALUES],
                       *others = &readers[CONVERTS_HEADERS];
    struct connect_header *headers = arena_calloc(arena, (size_t)raw->headers_n, sizeof *headers);
    if (!headers) return connect_fail_size(error);

    *record = (struct connect_record){raw->topic,
                                      raw->partition,
                                      raw->timestamp,
                                      .headers = headers,
                                      .headers_n = raw->headers_n,
                                      .origin = {raw->topic, raw->partition, raw->offset}};
    int err = keys->converter->read(keys->instance, raw->topic, raw->key, arena, &record->key, error);
    if (!err)
        err = values->converter->read(values->instance, raw->topic, raw->value, arena, &record->value, error);
    for (int i = 0; i < raw->headers_n && !err; i++) {
        headers[i].name = raw->headers[i].name;
        err = others->converter->read(others->instance, raw->topic, raw->headers[i].value, arena,
                                      &headers[i].data, error);
    }
    return err;
}

static int write_record(const struct stage writers[PARTS], const struct connect_record *record,
                        struct arena *arena, struct raw_record *raw, struct connect_error *error) {
    const struct stage *keys = &writers[CONVERTS_KEYS], *values = &writers[CONVERTS_VALUES],
                       *others = &writers[CONVERTS_HEADERS];
    if (record->headers_n > PIPELINE_HEADERS_MAX) return connect_fail_size(error);

    *raw = (struct raw_record){record->topic, record->partition, .timestamp = record->timestamp,
                               .headers_n = record->headers_n};
    int err = keys->converter->write(keys->instance, raw->topic, &record->key, arena, &raw->key, error);
    if (!err)
        err =
            values->converter->write(values->instance, raw->topic, &record->value, arena, &raw->value, error);
    for (int i = 0; i < raw->headers_n && !err; i++) {
        raw->headers[i].name = record->headers[i].name;
        err = others->converter->write(others->instance, raw->topic, &record->headers[i].data, arena,
                                       &raw->headers[i].value, error);
    }
    return err;
}

int pipeline_run(struct pipeline *pipeline, struct raw_record *raw, struct arena *arena,
                 struct connect_error *error) {
    const struct stage *condition = &pipeline->predicate;
    struct connect_record record;
    bool is_dropped = false;

    int err = read_record(pipeline->readers, raw, arena, &record, error);
    for (int i = 0; i < pipeline->transforms_n && !err && !is_dropped; i++) {
        const struct stage *stage = &pipeline->transforms[i];
        if (condition->predicate && !condition->predicate->test(condition->instance, &record)) continue;
        err = stage->transform->apply(stage->instance, &record, arena, &is_dropped, error);
    }

    if (is_dropped) raw->topic = NULL;
    return err || is_dropped ? err : write_record(pipeline->writers, &record, arena, raw, error);
}
