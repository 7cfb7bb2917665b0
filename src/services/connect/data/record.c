#include "services/connect/data/record.h"

bool connect_data_member(const struct connect_data *data, struct kstr name, struct connect_data *out) {
    const struct connect_value *value = &data->value;

    if (value->type == CONNECT_STRUCT) {
        int at = connect_schema_find_field(data->schema, name);
        if (at >= 0) *out = connect_data_item(data, at);
        return at >= 0;
    }

    if (value->type != CONNECT_MAP) return false;
    for (int32_t i = 0; i + 1 < value->n; i += 2) {
        if (value->items[i].type == CONNECT_STRING && kstr_equal(value->items[i].text, name)) {
            *out = connect_data_item(data, i + 1);
            return true;
        }
    }
    return false;
}
