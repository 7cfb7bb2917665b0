/* What the transformations share. A transformation NAME defines four things, and then uses a macro below:
 *
 *   struct NAME      begins with a struct transform
 *   NAME_keys        its keys
 *   NAME_configure   reads the configuration. It also runs to validate one, so the two cannot disagree
 *   NAME_apply       changes a record
 *
 * Most turn one struct into another. They work out a plan for each schema once: the new schema, and where
 * each of its fields comes from. Values without a schema are maps, and are changed by their keys. */
#ifndef OTTLA_SERVICES_CONNECT_TRANSFORMS_TRANSFORM_H
#define OTTLA_SERVICES_CONNECT_TRANSFORMS_TRANSFORM_H

#include "base/strbuf.h"
#include "base/vec.h"
#include "services/connect/data/memo.h"
#include "services/connect/data/value.h"
#include "services/connect/interfaces/transform.h"

struct regex;
struct transform;

struct transform_class {
    size_t size;
    int (*configure)(struct transform *transform, const struct connect_config *config); /* 0 or OE_INVALID */
    int (*apply)(struct transform *transform, struct connect_record *record);
};

struct transform {
    const struct transform_class *class;
    struct connect_task *task; /* NULL while a configuration is validated */
    struct connect_schemas *pool;
    bool is_for_key;
    bool uses_defaults; /* replace.null.with.default, if it has that key */

    struct arena settings; /* for what it makes of its configuration */
    struct connect_memo plans, topics;
    struct strbuf text;      /* scratch */
    struct regex *regex;     /* for transform_route_topic, or NULL */
    const char *replacement; /* likewise */
    const char *refused_key;
    struct connect_problems *problems; /* only while a configuration is validated */

    /* These belong to the current call. */
    struct arena *arena;
    struct connect_error *error;
    bool is_dropped;
};

/* ---- defining one ---- */

#define KAFKA_TRANSFORMS "org.apache.kafka.connect.transforms."

#define TRANSFORM_FUNCTIONS(name)                                                                            \
    static const struct transform_class name##_class = {sizeof(struct name), name##_configure,               \
                                                        name##_apply};                                       \
    static void name##_validate(const struct connect_config *config, const struct connect_guards *guards,    \
                                struct connect_problems *problems) {                                         \
        transform_validate(&name##_class, config, problems);                                                 \
    }                                                                                                        \
    static int name##_start(const struct connect_transform *plugin, struct connect_task *task,               \
                            const struct connect_config *config, void **instance,                            \
                            struct connect_error *error) {                                                   \
        return transform_start(&name##_class, plugin, task, config, instance, error);                        \
    }
#define TRANSFORM_PLUGIN(name, class_name, summary, is_for_key)                                              \
    {                                                                                                        \
        {CONNECT_TRANSFORM, class_name, summary, name##_keys, name##_validate}, is_for_key, name##_start,    \
            transform_apply, transform_stop                                                                  \
    }

/* Defines NAME_transform. */
#define TRANSFORM(name, class_name, summary)                                                                 \
    TRANSFORM_FUNCTIONS(name)                                                                                \
    const struct connect_transform name##_transform = TRANSFORM_PLUGIN(name, class_name, summary, false)
/* Defines NAME_key_transform and NAME_value_transform. */
#define TRANSFORM_PAIR(name, class_name, summary)                                                            \
    TRANSFORM_FUNCTIONS(name)                                                                                \
    const struct connect_transform name##_key_transform =                                                    \
        TRANSFORM_PLUGIN(name, class_name "$Key", summary " of the key", true);                              \
    const struct connect_transform name##_value_transform =                                                  \
        TRANSFORM_PLUGIN(name, class_name "$Value", summary " of the value", false)

#define TRANSFORM_DEFAULTS_KEY                                                                               \
    {                                                                                                        \
        "replace.null.with.default", CONNECT_KEY_BOOLEAN, 0, "true",                                         \
            "A null field becomes the default of its schema, if that has one."                               \
    }

void transform_validate(const struct transform_class *class, const struct connect_config *config,
                        struct connect_problems *problems);
int transform_start(const struct transform_class *class, const struct connect_transform *plugin,
                    struct connect_task *task, const struct connect_config *config, void **instance,
                    struct connect_error *error);
int transform_apply(void *instance, struct connect_record *record, struct arena *arena, bool *is_dropped,
                    struct connect_error *error);
void transform_stop(void *instance);

/* ---- configuring; errors are OE_INVALID ---- */

struct name_list {
    const char **at;
    int n;
};

/* Says what is wrong with a key. */
int transform_refuse(struct transform *transform, const char *key, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Warns about a key, if the configuration is being validated. */
void transform_warn(struct transform *transform, const char *key, const char *text);
/* is_needed: it must not be empty. */
int transform_read_list(struct transform *transform, const struct connect_config *config, const char *key,
                        bool is_needed, struct name_list *out);
/* Cuts an item of a list at its colons, and drops the blanks around the parts. */
int transform_split_item(struct transform *transform, const char *key, const char *item,
                         struct name_list *out);
/* Compiles a pattern and its replacement, for transform_route_topic. */
int transform_read_route(struct transform *transform, const struct connect_config *config,
                         const char *regex_key, const char *replacement_key);
/* The last one's index, or -1. */
int name_list_find(const struct name_list *list, struct kstr name);

/* ---- applying; errors are OE_MALFORMED ---- */

/* The record's key or value, whichever the transformation is for. */
static inline struct connect_data *transform_operand(const struct transform *transform,
                                                     struct connect_record *record) {
    return transform->is_for_key ? &record->key : &record->value;
}

/* It must be a struct, or a map without a schema. */
int transform_need_fields(struct transform *transform, const struct connect_data *data);
/* A struct's i-th field, or its default in place of null if the transformation uses defaults. */
struct connect_data transform_field(const struct transform *transform, const struct connect_data *data,
                                    int i);
/* The same by name, also of a map. What is not there is null without a schema. */
struct connect_data transform_member(const struct transform *transform, const struct connect_data *data,
                                     const char *name);
/* Gives the map, which has no schema, a copy of its entries with this one set. */
int transform_put_entry(struct transform *transform, struct connect_value *map, const char *name,
                        struct connect_value value);
/* No two of the map's keys may be equal strings. */
int transform_check_keys(struct transform *transform, const struct connect_value *map);
/* Copies transform->text into the arena, with a NUL after it. */
int transform_take_text(struct transform *transform, struct kstr *out);
/* Appends a header. Its name is borrowed. */
int transform_add_header(struct transform *transform, struct connect_record *record, const char *name,
                         struct connect_data data);
int transform_set_topic(struct transform *transform, struct connect_record *record, struct kstr topic);
/* Replaces the topic if the pattern matches all of it. */
int transform_route_topic(struct transform *transform, struct connect_record *record);

/* ---- plans ---- */

struct transform_plan {
    const struct connect_schema *schema;
    int32_t
        sources[]; /* for each of its fields: the index of an old one, or a negative number of the maker's */
};

struct plan_draft {
    /* Begins as a struct with the old one's name, version, doc and parameters. As in Java, it is not
     * optional. */
    struct connect_schema schema;
    VEC(struct connect_field) fields;
    VEC(int32_t) sources;
};

typedef int plan_maker(struct transform *transform, const struct connect_schema *old,
                       struct plan_draft *draft);

/* schema NULL: the pool was full, and the plan will fail. The name must live until the plan is built. */
void plan_add_field(struct plan_draft *draft, const char *name, const struct connect_schema *schema,
                    int32_t source);
void plan_add_old_fields(struct plan_draft *draft, const struct connect_schema *old);

/* Makes it at the first call for this schema and variant, which tells apart the plans for one schema. *out is
 * valid until the next call. */
int transform_find_plan(struct transform *transform, const struct connect_schema *old, uintptr_t variant,
                        plan_maker *make, const struct transform_plan **out);
/* Replaces a struct by the planned one, and returns its fields for the caller to complete. Those without a
 * source are null. NULL: the arena is full, which the error says. */
struct connect_value *transform_follow_plan(struct transform *transform, const struct transform_plan *plan,
                                            struct connect_data *data);
/* Both of these, for a transformation with one plan for each schema. */
int transform_reshape(struct transform *transform, plan_maker *make, struct connect_data *data);

#endif
