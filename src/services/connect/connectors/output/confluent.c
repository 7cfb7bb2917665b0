#include "services/connect/connectors/output/confluent.h"

#include <strings.h>

#include "kafka/config/text.h"
#include "services/connect/config/problems.h"
#include "services/connect/data/json.h"

unsigned output_json_style(const struct connect_config *config) {
    bool is_numeric = !strcasecmp(connect_config_text(config, "json.decimal.format"), "NUMERIC");
    return is_numeric ? CONNECT_JSON_NUMERIC_DECIMALS : CONNECT_JSON_AS_CONVERTER;
}

bool output_find_field(const struct connect_data *data, struct kstr path, struct connect_data *out) {
    const char *dot = memchr(path.s, '.', (size_t)path.len);
    if (!dot) return connect_data_member(data, path, out);

    struct kstr first = {path.s, (int32_t)(dot - path.s)}, rest = {dot + 1, path.len - first.len - 1};
    struct connect_data outer;
    /* After Flatten, a field's own name has dots. */
    if (!connect_data_member(data, first, &outer)) return connect_data_member(data, path, out);

    *out = (struct connect_data){0};
    return outer.value.type == CONNECT_NULL || output_find_field(&outer, rest, out);
}

void output_warn_unused(const struct connect_config *config, const char *names, const char *when,
                        struct connect_problems *problems) {
    struct config_list list = text_list(problems->arena, names);
    for (int32_t i = 0; i < list.n; i++) {
        const char *name = list.items[i], *value = connect_config_text(config, name) ?: "";
        if (strcasecmp(value, connect_key_find(config->keys, name)->default_value ?: "") != 0)
            connect_warning_add(problems, name, "%s has no effect %s.", name, when);
    }
}
