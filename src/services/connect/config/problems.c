/* Where Kafka's ConfigDef has the same check, the message has its words: scripts look for them. */
#include "services/connect/config/problems.h"

#include <inttypes.h>
#include <stdio.h>
#include <strings.h>

#include "kafka/config/text.h"

enum { TEXT_MAX = 1500 };

__attribute__((format(printf, 3, 0))) static struct connect_problem format_problem(
    const struct connect_problems *problems, const char *name, const char *format, va_list args) {
    char text[TEXT_MAX];
    vsnprintf(text, sizeof text, format, args);

    const char *prefix = problems->prefix ? problems->prefix : "";
    return (struct connect_problem){text_format(problems->arena, "%s%s", prefix, name),
                                    text_copy(problems->arena, text)};
}

void connect_problem_add(struct connect_problems *problems, const char *name, const char *format, ...) {
    va_list args;
    if (problems->all.n >= CONNECT_PROBLEMS_MAX) return;

    va_start(args, format);
    vec_push(&problems->all, format_problem(problems, name, format, args));
    va_end(args);
}

void connect_warning_add(struct connect_problems *problems, const char *name, const char *format, ...) {
    va_list args;
    if (problems->warnings.n >= CONNECT_WARNINGS_MAX) return;

    va_start(args, format);
    vec_push(&problems->warnings, format_problem(problems, name, format, args));
    va_end(args);
}

void connect_problems_free(struct connect_problems *problems) {
    vec_free(&problems->all);
    vec_free(&problems->warnings);
}

int connect_plugin_check(void (*validate)(const struct connect_config *, const struct connect_guards *,
                                          struct connect_problems *),
                         const struct connect_config *config, const struct connect_guards *guards,
                         struct connect_error *error) {
    struct arena arena;
    struct connect_problems problems = {.arena = &arena};
    arena_init(&arena, SIZE_MAX);
    validate(config, guards, &problems);

    const struct connect_problem *first = problems.all.at;
    int err = problems.all.n ? connect_fail(error, OE_INVALID, "%s: %s", first->name, first->text) : 0;
    connect_problems_free(&problems);
    arena_free(&arena);
    return err;
}

const char *connect_key_type_name(enum connect_key_type type) {
    static const char *const names[] = {
        [CONNECT_KEY_STRING] = "STRING",   [CONNECT_KEY_PASSWORD] = "PASSWORD",
        [CONNECT_KEY_BOOLEAN] = "BOOLEAN", [CONNECT_KEY_INT] = "INT",
        [CONNECT_KEY_LONG] = "LONG",       [CONNECT_KEY_LIST] = "LIST",
        [CONNECT_KEY_CLASS] = "CLASS",
    };
    return names[type];
}

/* ---- each of these returns why the value is wrong, or NULL ---- */

static const char *judge_number(const struct connect_key *key, const char *value, struct arena *arena) {
    bool is_int = key->type == CONNECT_KEY_INT;
    int64_t number;

    if (!text_integer(value, is_int ? INT32_MIN : INT64_MIN, is_int ? INT32_MAX : INT64_MAX, &number))
        return text_format(arena, "Not a number of type %s", connect_key_type_name(key->type));
    if (!key->least && !key->most) return NULL;
    if (number < key->least) return text_format(arena, "Value must be at least %" PRId64, key->least);
    if (key->most >= key->least && number > key->most)
        return text_format(arena, "Value must be no more than %" PRId64, key->most);
    return NULL;
}

static const char *judge_choice(const struct connect_key *key, const char *value, struct arena *arena) {
    struct config_list items = {.items = &value, .n = 1};
    if (key->type == CONNECT_KEY_LIST) items = text_list(arena, value);

    for (int32_t i = 0; i < items.n; i++) {
        bool is_left_out = key->type == CONNECT_KEY_LIST && !*items.items[i];
        if (is_left_out || connect_key_choice(key, items.items[i]) >= 0) continue;

        struct config_list choices = text_list(arena, key->choices);
        const char *text = "String must be one of:";
        for (int32_t k = 0; k < choices.n; k++)
            text = text_format(arena, "%s%s %s", text, k ? "," : "", choices.items[k]);
        return text;
    }
    return NULL;
}

static const char *judge_unsupported(const struct connect_key *key, const char *value, struct arena *arena) {
    const char *advice = key->documentation ? key->documentation : "";
    const char *blank = *advice ? " " : "";

    if (key->default_value && *key->default_value)
        return text_format(arena, "ottla supports only the value %s.%s%s", key->default_value, blank, advice);
    return *value ? text_format(arena, "ottla does not support this key.%s%s", blank, advice) : NULL;
}

static const char *judge_value(const struct connect_key *key, const char *value, struct arena *arena) {
    if (key->default_value && !strcasecmp(value, key->default_value)) return NULL;
    if (key->flags & CONNECT_UNSUPPORTED) return judge_unsupported(key, value, arena);
    if (key->flags & CONNECT_REQUIRED && !*value) return "String must be non-empty";

    if (key->type == CONNECT_KEY_INT || key->type == CONNECT_KEY_LONG) return judge_number(key, value, arena);
    if (key->type == CONNECT_KEY_BOOLEAN && strcasecmp(value, "true") != 0 && strcasecmp(value, "false") != 0)
        return "Expected value to be either true or false";
    return key->choices ? judge_choice(key, value, arena) : NULL;
}

void connect_key_check(const struct connect_key *key, const struct connect_setting *setting,
                       const char *shown, struct connect_problems *problems) {
    const char *why = judge_value(key, setting->value, problems->arena);
    if (!why) return;

    connect_problem_add(problems, setting->name, "Invalid value %.200s for configuration %s%.200s: %s", shown,
                        problems->prefix ? problems->prefix : "", setting->name, why);
}
