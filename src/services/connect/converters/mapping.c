#include "services/connect/converters/mapping.h"

#include "base/charset.h"
#include "base/java/jstring.h"

int mapping_check_data(const struct mapping *mapping, const struct schema *schema,
                       const struct schema_data *data) {
    struct schema_problem why;

    if (!schema_check(schema, data, &why)) return 0;
    return connect_fail(mapping->error, OE_MALFORMED, "The data does not fit its schema: %s", why.text);
}

static int repair_utf8(const struct mapping *mapping, struct kstr *text) {
    struct strbuf repaired;

    strbuf_init(&repaired, CONNECT_TEXT_MAX);
    jstring_add(&repaired, text->s, (size_t)text->len);
    *text = (struct kstr){arena_memdup(mapping->arena, repaired.s, repaired.len), (int32_t)repaired.len};

    int err = text->s && strbuf_ok(&repaired) ? 0 : connect_fail_size(mapping->error);
    strbuf_free(&repaired);
    return err;
}

int mapping_prepare_value(const struct mapping *mapping, struct connect_data *data) {
    const struct connect_schema *schema = data->schema;
    struct connect_value *value = &data->value;

    if (value->type == CONNECT_NULL && schema->is_optional) return 0;
    if (value->type == CONNECT_NULL && schema->default_value) *value = *schema->default_value;

    if (value->type != schema->type || (value->type == CONNECT_STRUCT && value->n != schema->fields_n))
        return connect_fail(mapping->error, OE_MALFORMED, "The value is %s, but its schema says %s.",
                            connect_type_name(value->type), connect_type_name(schema->type));
    if (value->type == CONNECT_STRING && !charset_is_utf8(value->text.s, (size_t)value->text.len))
        return repair_utf8(mapping, &value->text);
    return 0;
}

static bool is_digit(char c) { return c >= '0' && c <= '9'; }

/* Confluent encodes the name for a URL, and then makes an underscore of all but letters and digits. */
const char *mapping_scrub_name(const struct mapping *mapping, const char *name, bool keeps_dots) {
    static const char hex[] = "0123456789ABCDEF";
    if (!mapping->options.scrubs_names) return name;

    char *scrubbed = arena_alloc(mapping->arena, 3 * strlen(name) + 1), *to = scrubbed;
    if (!scrubbed) return NULL;

    for (const char *at = name; *at; at++) {
        bool is_first = at == name || (keeps_dots && at[-1] == '.');
        if (is_first && is_digit(*at)) *to++ = 'x';

        if (is_digit(*at) || ((*at | 32) >= 'a' && (*at | 32) <= 'z') || (*at == '.' && keeps_dots)) {
            *to++ = *at;
            continue;
        }

        *to++ = '_';
        if (strchr("_.-* ", *at)) continue;
        *to++ = hex[(uint8_t)*at >> 4];
        *to++ = hex[*at & 15];
    }
    *to = '\0';
    return scrubbed;
}

int mapping_copy_symbol(const struct mapping *mapping, const char *symbol, struct connect_value *out) {
    *out = connect_string(kstr_of(arena_strndup(mapping->arena, symbol, strlen(symbol))));
    return out->text.s ? 0 : connect_fail_size(mapping->error);
}

bool mapping_is_same_shape(const struct connect_schema *a, const struct connect_schema *b) {
    if (a->type != b->type || a->keys != b->keys || a->items != b->items || a->fields_n != b->fields_n)
        return false;

    for (int i = 0; i < a->fields_n; i++)
        if (a->fields[i].schema != b->fields[i].schema || strcmp(a->fields[i].name, b->fields[i].name) != 0)
            return false;
    return true;
}
