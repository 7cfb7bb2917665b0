#include "services/connect/converters/mapping.h"

#include "base/charset.h"
#include "base/java/jstring.h"

/* A type is described at each of its uses, so a short schema could take very long. */
enum { WALK_STEPS_MAX = 1000000 };

/* ---- free fields and identities ---- */

bool mapping_enter(const struct mapping *mapping, const void *type, int depth) {
    struct mapping_walk *walk = mapping->walk;
    if (depth >= CONNECT_DEPTH_MAX || ++walk->steps > WALK_STEPS_MAX) return false;

    walk->path[depth] = type;
    int first = 0;
    while (walk->path[first] != type) first++;
    if (first < depth) walk->cycle = first;
    return first == depth;
}

const struct connect_schema *mapping_or_free(const struct mapping *mapping,
                                             const struct connect_schema *described, int depth) {
    struct mapping_walk *walk = mapping->walk;
    if (described || !mapping->pipeline->has_columns || walk->steps > WALK_STEPS_MAX) return described;
    if (walk->cycle && walk->cycle <= depth) return NULL;

    walk->cycle = 0;
    walk->has_free_field = true;
    return connect_schema_keep(mapping->pool, &(struct connect_schema){CONNECT_STRING, true, CONNECT_FREE});
}

int mapping_keep_json(const struct mapping *mapping, struct strbuf *json, struct connect_value *out) {
    out->type = strcmp(strbuf_str(json), "null") ? CONNECT_STRING : CONNECT_NULL;
    return connect_keep_text(json, mapping->arena, &out->text, mapping->error);
}

void mapping_identify(const struct mapping *mapping, struct connect_field *field, const char *parameter,
                      const char *value) {
    if (!field->schema || !mapping->pipeline->has_columns) return;

    struct connect_schema draft = *field->schema;
    struct connect_parameter *all = arena_calloc(mapping->arena, (size_t)draft.parameters_n + 2, sizeof *all);
    field->schema = NULL;
    if (!all || !value) return;

    all[0] = (struct connect_parameter){CONNECT_FIELD_NAME, field->name};
    all[1] = (struct connect_parameter){parameter, value};
    for (int i = 0; i < draft.parameters_n; i++) all[2 + i] = draft.parameters[i];
    draft.parameters = all;
    draft.parameters_n += 2;
    field->schema = connect_schema_keep(mapping->pool, &draft);
}

/* ---- values and names ---- */

int mapping_check_data(const struct mapping *mapping, const struct schema *schema,
                       const struct schema_data *data) {
    struct schema_problem why;

    if (!schema_check(schema, data, &why)) return 0;
    return connect_fail(mapping->error, OE_MALFORMED, "The data does not fit its schema: %s", why.text);
}

int mapping_prepare_value(const struct mapping *mapping, struct connect_data *data) {
    const struct connect_schema *schema = data->schema;
    struct connect_value *value = &data->value;

    if (value->type == CONNECT_NULL && schema->is_optional) return 0;
    if (value->type == CONNECT_NULL && schema->default_value) *value = *schema->default_value;

    if (value->type != schema->type || (value->type == CONNECT_STRUCT && value->n != schema->fields_n))
        return connect_fail(mapping->error, OE_MALFORMED, "The value is %s, but its schema says %s.",
                            connect_type_name(value->type), connect_type_name(schema->type));
    if (value->type != CONNECT_STRING || charset_is_utf8(value->text.s, (size_t)value->text.len)) return 0;

    struct strbuf repaired = {.limit = CONNECT_TEXT_MAX};
    jstring_add(&repaired, value->text.s, (size_t)value->text.len);
    return connect_keep_text(&repaired, mapping->arena, &value->text, mapping->error);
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
