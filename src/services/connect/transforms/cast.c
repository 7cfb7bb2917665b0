/* The transformations that replace the values of named fields: Cast and MaskField. Java wraps a number around
 * if its new type is too small. Here that is an error. */
#include <math.h>
#include <strings.h>

#include "base/number.h"
#include "services/connect/data/decimal.h"
#include "services/connect/data/json.h"
#include "services/connect/data/text.h"
#include "services/connect/transforms/transform.h"

/* ---- one value ---- */

static int fail_cast(struct transform *transform, const struct connect_data *data, enum connect_type target) {
    return connect_fail(transform->error, OE_MALFORMED, "This value of %s cannot be cast to %s.",
                        connect_type_name(data->value.type), connect_type_name(target));
}

static bool is_decimal(const struct connect_data *data) {
    return data->schema && data->schema->logical == CONNECT_AS_DECIMAL;
}

/* The digits of a decimal or of a CONNECT_NUMBER, without an exponent, in transform->text. */
static bool print_digits(struct transform *transform, const struct connect_data *data, struct kstr *out) {
    struct kstr unscaled = data->value.text;
    int32_t scale = data->schema ? data->schema->scale : 0;

    if (!is_decimal(data) && (data->value.type != CONNECT_NUMBER ||
                              connect_decimal_parse(data->value.text, transform->arena, &unscaled, &scale)))
        return false;

    strbuf_reset(&transform->text);
    if (connect_decimal_print(unscaled, scale, &transform->text)) return false;
    *out = (struct kstr){transform->text.s, (int32_t)transform->text.len};
    return true;
}

static bool parse_integer(struct kstr text, int64_t *out) {
    if (text.len > 1 && text.s[0] == '+' && text.s[1] != '-') text = (struct kstr){text.s + 1, text.len - 1};
    return !number_parse(text, INT64_MIN, INT64_MAX, out);
}

/* A fraction is dropped. */
static bool cast_to_integer(struct transform *transform, const struct connect_data *data, int64_t *out) {
    const struct connect_value *value = &data->value;
    struct kstr digits;

    if (value->type == CONNECT_STRING) return parse_integer(value->text, out);

    if (value->type == CONNECT_BOOLEAN) {
        *out = value->boolean;
    } else if (connect_type_is_integer(value->type)) {
        *out = value->integer;
    } else if (connect_type_is_real(value->type)) {
        if (!(value->real >= (double)INT64_MIN && value->real < -(double)INT64_MIN)) return false;
        *out = (int64_t)value->real;
    } else {
        if (!print_digits(transform, data, &digits)) return false;
        return parse_integer((struct kstr){digits.s, (int32_t)strcspn(digits.s, ".")}, out);
    }
    return true;
}

static bool parse_real(struct transform *transform, struct kstr text, double *out) {
    strbuf_reset(&transform->text);
    strbuf_add(&transform->text, text.s, (size_t)text.len);

    const char *begin = strbuf_str(&transform->text);
    char *end;
    *out = strtod(begin, &end);
    if (end == begin || end + strspn(end, " \t\r\n") != begin + text.len) return false;
    return isfinite(*out) || strstr(begin, "NaN") || strstr(begin, "Infinity");
}

static bool cast_to_real(struct transform *transform, const struct connect_data *data, double *out) {
    const struct connect_value *value = &data->value;
    struct kstr digits;

    if (value->type == CONNECT_STRING) return parse_real(transform, value->text, out);

    if (value->type == CONNECT_BOOLEAN) {
        *out = value->boolean;
    } else if (connect_type_is_integer(value->type)) {
        *out = (double)value->integer;
    } else if (connect_type_is_real(value->type)) {
        *out = value->real;
    } else {
        if (!print_digits(transform, data, &digits)) return false;
        *out = connect_json_read_real(digits);
        return isfinite(*out);
    }
    return true;
}

static bool cast_to_boolean(struct transform *transform, const struct connect_data *data, bool *out) {
    const struct connect_value *value = &data->value;
    int64_t integer;

    if (value->type == CONNECT_STRING) {
        *out = value->text.len == 4 && !strncasecmp(value->text.s, "true", 4);
        return true;
    }

    if (!cast_to_integer(transform, data, &integer)) return false;
    *out = integer != 0;
    return true;
}

static int cast_value(struct transform *transform, struct connect_data data, enum connect_type target,
                      struct connect_value *out) {
    *out = data.value;
    if (data.value.type == CONNECT_NULL || (data.value.type == CONNECT_STRING && target == CONNECT_STRING))
        return 0;
    if (connect_type_has_items(data.value.type)) return fail_cast(transform, &data, target);

    *out = (struct connect_value){target};
    if (target == CONNECT_STRING) {
        strbuf_reset(&transform->text);
        connect_text_write(&data, CONNECT_TEXT_HEADER, &transform->text);
        return transform_take_text(transform, &out->text);
    }

    bool fits;
    if (target == CONNECT_BOOLEAN)
        fits = cast_to_boolean(transform, &data, &out->boolean);
    else if (connect_type_is_integer(target))
        fits = cast_to_integer(transform, &data, &out->integer) && connect_integer_fits(target, out->integer);
    else
        fits = cast_to_real(transform, &data, &out->real);

    if (fits && target == CONNECT_FLOAT32) {
        fits = !isfinite(out->real) || isfinite((float)out->real);
        out->real = (float)out->real;
    }
    return fits ? 0 : fail_cast(transform, &data, target);
}

/* ---- Cast ---- */

struct cast {
    struct transform base;
    struct name_list names; /* none: the whole is cast, to targets[0] */
    enum connect_type *targets;
};

static const struct connect_key cast_keys[] = {
    {"spec", CONNECT_KEY_LIST, CONNECT_REQUIRED, NULL,
     "Fields with their new types, such as id:int64,price:string; or one type for the whole. The types are "
     "int8, "
     "int16, int32, int64, float32, float64, boolean and string."},
    TRANSFORM_DEFAULTS_KEY,
    {0},
};

static enum connect_type find_target(const char *name) {
    for (enum connect_type type = CONNECT_INT8; type <= CONNECT_STRING; type++)
        if (!strcasecmp(name, connect_type_name(type))) return type;
    return CONNECT_NULL;
}

static int cast_configure(struct transform *transform, const struct connect_config *config) {
    struct cast *cast = (struct cast *)transform;
    struct name_list *items = &cast->names;

    int err = transform_read_list(transform, config, "spec", true, items);
    if (err) return err;
    cast->targets = arena_calloc(&transform->settings, (size_t)items->n, sizeof *cast->targets);
    if (!cast->targets) return transform_refuse(transform, "spec", "The list is too long.");

    for (int i = 0; i < items->n; i++) {
        struct name_list parts;
        err = transform_split_item(transform, "spec", items->at[i], &parts);
        if (err) return err;
        if (parts.n > 2 || (parts.n == 1 && items->n > 1))
            return transform_refuse(transform, "spec", "'%s' is not FIELD:TYPE.", items->at[i]);

        cast->targets[i] = find_target(parts.at[parts.n - 1]);
        if (!cast->targets[i])
            return transform_refuse(
                transform, "spec",
                "'%s' is none of int8, int16, int32, int64, float32, float64, boolean and string.",
                parts.at[parts.n - 1]);
        items->at[i] = parts.at[0];
        if (parts.n == 1) items->n = 0;
    }
    return 0;
}

/* Gives the draft the new type, and what it keeps of the old schema. */
static int cast_schema(struct transform *transform, const struct connect_schema *old,
                       enum connect_type target, struct connect_schema *draft) {
    draft->type = target;
    draft->is_optional = old->is_optional;
    if (!old->default_value) return 0;

    struct connect_value *value = arena_alloc(transform->arena, sizeof *value);
    if (!value) return connect_fail_size(transform->error);
    draft->default_value = value;
    return cast_value(transform, (struct connect_data){old, *old->default_value}, target, value);
}

static int plan_whole_cast(struct transform *transform, const struct connect_schema *old,
                           struct plan_draft *draft) {
    /* It is no decimal or time any more. */
    if (old->logical == CONNECT_AS_DECIMAL || connect_schema_is_time(old))
        draft->schema = (struct connect_schema){0};
    return cast_schema(transform, old, ((struct cast *)transform)->targets[0], &draft->schema);
}

static int plan_casts(struct transform *transform, const struct connect_schema *old,
                      struct plan_draft *draft) {
    const struct cast *cast = (struct cast *)transform;

    draft->schema.is_optional = old->is_optional;
    for (int i = 0; i < old->fields_n; i++) {
        const struct connect_field *field = &old->fields[i];
        int named = name_list_find(&cast->names, kstr_of(field->name));
        if (named < 0) {
            plan_add_field(draft, field->name, field->schema, i);
            continue;
        }

        struct connect_schema schema = {0};
        int err = cast_schema(transform, field->schema, cast->targets[named], &schema);
        if (err) return connect_fail_within(transform->error, err, field->name);
        plan_add_field(draft, field->name, connect_schema_keep(transform->pool, &schema), -1);
    }
    return 0;
}

static int cast_whole(struct cast *cast, struct connect_data *data) {
    int err = cast_value(&cast->base, *data, cast->targets[0], &data->value);
    if (err || !data->schema) return err;

    const struct transform_plan *plan;
    err = transform_find_plan(&cast->base, data->schema, 0, plan_whole_cast, &plan);
    if (!err) data->schema = plan->schema;
    return err;
}

static int cast_entries(struct cast *cast, struct connect_data *data) {
    const struct connect_data old = *data;

    for (int i = 0; i < cast->names.n; i++) {
        const char *name = cast->names.at[i];
        struct connect_value value;

        int err =
            cast_value(&cast->base, transform_member(&cast->base, &old, name), cast->targets[i], &value);
        if (!err) err = transform_put_entry(&cast->base, &data->value, name, value);
        if (err) return connect_fail_within(cast->base.error, err, name);
    }
    return 0;
}

static int cast_apply(struct transform *transform, struct connect_record *record) {
    struct cast *cast = (struct cast *)transform;
    struct connect_data *data = transform_operand(transform, record);
    const struct connect_data old = *data;

    if (old.value.type == CONNECT_NULL) return 0;
    if (!cast->names.n) return cast_whole(cast, data);

    int err = transform_need_fields(transform, data);
    if (err) return err;
    if (!old.schema) return cast_entries(cast, data);

    const struct transform_plan *plan;
    err = transform_find_plan(transform, old.schema, 0, plan_casts, &plan);
    struct connect_value *fields = err ? NULL : transform_follow_plan(transform, plan, data);
    if (!fields) return OE_MALFORMED;

    for (int i = 0; i < old.value.n; i++) {
        const struct connect_field *field = &plan->schema->fields[i];
        if (plan->sources[i] >= 0) continue;

        err = cast_value(transform, transform_field(transform, &old, i), field->schema->type, &fields[i]);
        if (err) return connect_fail_within(transform->error, err, field->name);
    }
    return 0;
}

TRANSFORM_PAIR(cast, KAFKA_TRANSFORMS "Cast", "Changes the types");

/* ---- MaskField ---- */

struct mask_field {
    struct transform base;
    struct name_list names;
    struct kstr replacement; /* or null */
};

static const struct connect_key mask_field_keys[] = {
    {"fields", CONNECT_KEY_LIST, CONNECT_REQUIRED, NULL, "The fields to mask."},
    {"replacement", CONNECT_KEY_STRING, CONNECT_IMPORTANT, NULL,
     "What strings and numbers become. Without it, a field becomes 0, false or empty."},
    TRANSFORM_DEFAULTS_KEY,
    {0},
};

static int mask_field_configure(struct transform *transform, const struct connect_config *config) {
    struct mask_field *mask = (struct mask_field *)transform;

    mask->replacement = kstr_of(connect_config_text(config, "replacement"));
    if (!mask->replacement.len) return transform_refuse(transform, "replacement", "It must not be empty.");
    return transform_read_list(transform, config, "fields", true, &mask->names);
}

static int mask_value(struct mask_field *mask, struct connect_data data, struct connect_value *out) {
    struct transform *transform = &mask->base;
    enum connect_type type = data.value.type == CONNECT_NUMBER ? CONNECT_FLOAT64 : data.value.type;

    *out = (struct connect_value){type, .text = {0}};
    if (type == CONNECT_NULL) return 0;

    if (is_decimal(&data)) {
        struct kstr number = mask->replacement.len < 0 ? KSTR("0") : mask->replacement;
        if (!connect_decimal_parse_scaled(number, data.schema->scale, transform->arena, &out->text)) return 0;
        return connect_fail(transform->error, OE_MALFORMED,
                            "The replacement is no number of this decimal's scale.");
    }

    if (type == CONNECT_BYTES || type == CONNECT_STRUCT)
        return connect_fail(transform->error, OE_MALFORMED,
                            "%s cannot be masked. ReplaceField can drop the field.", connect_type_name(type));
    if (mask->replacement.len < 0) {
        if (type == CONNECT_STRING) out->text = KSTR("");
        return 0;
    }

    if (type == CONNECT_BOOLEAN || connect_type_has_items(type) || connect_schema_is_time(data.schema))
        return connect_fail(transform->error, OE_MALFORMED, "Only strings and numbers take a replacement.");
    if (!cast_value(transform, (struct connect_data){.value = connect_string(mask->replacement)}, type, out))
        return 0;
    return connect_fail(transform->error, OE_MALFORMED, "The replacement is no value of %s.",
                        connect_type_name(type));
}

static int plan_masks(struct transform *transform, const struct connect_schema *old,
                      struct plan_draft *draft) {
    const struct name_list *names = &((struct mask_field *)transform)->names;

    draft->schema = *old;
    for (int i = 0; i < old->fields_n; i++) {
        const struct connect_field *field = &old->fields[i];
        plan_add_field(draft, field->name, field->schema,
                       name_list_find(names, kstr_of(field->name)) < 0 ? i : -1);
    }
    return 0;
}

static int mask_entries(struct mask_field *mask, struct connect_data *data) {
    for (int i = 0; i < mask->names.n; i++) {
        const char *name = mask->names.at[i];
        struct connect_value value;

        int err = mask_value(mask, transform_member(&mask->base, data, name), &value);
        if (!err) err = transform_put_entry(&mask->base, &data->value, name, value);
        if (err) return connect_fail_within(mask->base.error, err, name);
    }
    return 0;
}

static int mask_field_apply(struct transform *transform, struct connect_record *record) {
    struct mask_field *mask = (struct mask_field *)transform;
    struct connect_data *data = transform_operand(transform, record);
    const struct connect_data old = *data;

    int err = transform_need_fields(transform, data);
    if (err) return err;
    if (!old.schema) return mask_entries(mask, data);

    const struct transform_plan *plan;
    err = transform_find_plan(transform, old.schema, 0, plan_masks, &plan);
    struct connect_value *fields = err ? NULL : transform_follow_plan(transform, plan, data);
    if (!fields) return OE_MALFORMED;

    for (int i = 0; i < old.value.n; i++) {
        err = plan->sources[i] < 0 ? mask_value(mask, transform_field(transform, &old, i), &fields[i]) : 0;
        if (err) return connect_fail_within(transform->error, err, old.schema->fields[i].name);
    }
    return 0;
}

TRANSFORM_PAIR(mask_field, KAFKA_TRANSFORMS "MaskField", "Masks fields");
