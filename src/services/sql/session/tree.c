#include "services/sql/session/tree.h"

#include <strings.h>

const char *sql_tree_string(const struct jvalue *node) {
    const struct jvalue *members = jvalue_get(node, "String");
    if (!members) return NULL;

    const char *text = node_text(members, "sval");
    return text ? text : "";
}

const char *sql_tree_option_text(const struct jvalue *option) {
    const struct jvalue *argument = jvalue_get(option, "arg");
    const struct jvalue *integer = jvalue_get(argument, "Integer"),
                        *boolean = jvalue_get(argument, "Boolean");

    if (boolean) return node_flag(boolean, "boolval") ? "true" : "false";
    if (integer) {
        const struct jvalue *digits = jvalue_get(integer, "ival");
        return digits ? digits->text : "0";
    }
    if (jvalue_get(argument, "Float")) return node_text(jvalue_get(argument, "Float"), "fval");
    return sql_tree_string(argument);
}

int sql_tree_option_flag(const struct jvalue *option, bool *out, struct sql_error *error) {
    const char *text = jvalue_get(option, "arg") ? sql_tree_option_text(option) : "true";
    if (text) {
        *out = !strcasecmp(text, "true") || !strcasecmp(text, "on") || !strcmp(text, "1");
        if (*out || !strcasecmp(text, "false") || !strcasecmp(text, "off") || !strcmp(text, "0")) return 0;
    }
    return sql_fail(error, "42601", "%s requires a Boolean value", node_text(option, "defname"));
}

const struct jvalue *sql_tree_with(const struct jvalue *members, const char *name, const struct jvalue *value,
                                   struct arena *arena) {
    return value ? jvalue_with(members, name, *value, arena) : NULL;
}

const struct jvalue *sql_tree_array(const struct jvalue *items, uint32_t n, struct arena *arena) {
    struct jvalue array = {J_ARRAY, n, .items = items};
    return items ? arena_memdup(arena, &array, sizeof array) : NULL;
}

const struct jvalue *sql_tree_select(const struct jvalue *expressions, uint32_t n, struct arena *arena) {
    const struct jvalue *select =
        sql_tree_parse("{\"limitOption\": \"LIMIT_OPTION_DEFAULT\", \"op\": \"SETOP_NONE\"}", arena);
    struct jvalue *targets = arena_calloc(arena, n, sizeof *targets);
    if (!select || !targets) return NULL;

    for (uint32_t i = 0; i < n; i++) {
        const struct jvalue *target =
            sql_tree_with(NULL, "ResTarget", sql_tree_with(NULL, "val", &expressions[i], arena), arena);
        if (!target) return NULL;
        targets[i] = *target;
    }
    return sql_tree_with(select, "targetList", sql_tree_array(targets, n, arena), arena);
}

const struct jvalue *sql_tree_parse(const char *json, struct arena *arena) {
    return jvalue_load(json, strlen(json), (struct jvalue_rules){0}, arena, NULL);
}
