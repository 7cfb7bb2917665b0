/* Writes a record as JSON, by the ProtoJSON format. As in Confluent's REST proxy, a field without presence is
 * written even if it has its default. An Any whose type the schema does not know keeps its bytes, in base64
 * under "value". JSON_PLAIN keeps the fields' names, and writes what fits an int64 as a number. */
#include <math.h>
#include <stdlib.h>

#include "base/mem.h"
#include "base/json/json.h"
#include "base/err.h"
#include "data/formats/protobuf/items.h"
#include "data/formats/protobuf/scalar.h"
#include "data/formats/protobuf/steps.h"
#include "data/formats/protobuf/well_known.h"

/* Two bytes can stand for a message with thousands of fields, so the output needs limits of its own. */
enum { OUTPUT_SPARE = 64 << 20, OUTPUT_FOR_EACH_BYTE = 16, FIELDS_MAX = 1 << 27, ITEM_COST = 16 };

struct decoder {
    const struct pb_file *file;
    bool plain;
    const struct field_set *wanted; /* the fields to decode in the outermost message */
    struct json json;
    size_t out_max;
    int64_t fields; /* that may still be looked at; an item, which takes memory, counts as several */
    int depth;
    struct schema_problem *why;
    struct schema_resolver *resolver; /* NULL: the data is shown as it was written */
};

static int put_message(struct decoder *d, const struct pb_message *m, struct pb_items parts);

static void put_string(struct decoder *d, struct pb_datum text) {
    json_str(&d->json, NULL, (struct kstr){(const char *)text.bytes, (int32_t)text.n});
}

static void put_word(struct decoder *d, const char *word, bool quoted) {
    if (quoted)
        json_text(&d->json, NULL, word);
    else
        json_raw(&d->json, NULL, word);
}

static void put_scalar(struct decoder *d, const struct pb_field *f, struct pb_datum v) {
    char text[PB_NUMBER_TEXT];
    const struct pb_constant *c = pb_constant_of(f, v.n);
    double x = pb_is_real(f->type) ? pb_real_from_wire(f->type, v.n) : 0;
    if (f->type == PB_STRING)
        put_string(d, v);
    else if (f->is_read_as_string)
        resolver_put_text(&d->json, v.bytes, v.n);
    else if (f->type == PB_BYTES)
        json_base64(&d->json, NULL, v.bytes, v.n);
    else if (c)
        put_word(d, pb_is_null_value(f->enumeration) ? "null" : c->name, !pb_is_null_value(f->enumeration));
    else if (!isfinite(x))
        put_word(d, isnan(x) ? "NaN" : x < 0 ? "-Infinity" : "Infinity", true);
    else if (x == 0 && signbit(x))
        put_word(d, "-0.0", false); /* many parsers take -0 for an integer, and lose the sign */
    else
        put_word(d, pb_number_text(f->type, v.n, text),
                 pb_is_64_bits(f->type) &&
                     (!d->plain || (v.n >> 63 && (f->type == PB_UINT64 || f->type == PB_FIXED64))));
}

/* items: a scalar, or the parts of a message; none for the default */
static int put_single(struct decoder *d, const struct pb_field *f, struct pb_items items) {
    if (f->message) return put_message(d, f->message, items);
    const struct pb_constant *first =
        f->enumeration && f->enumeration->closed && f->enumeration->constants.count
            ? f->enumeration->constants.at[0]
            : NULL;
    put_scalar(d, f,
               items.count ? items.at->value : (struct pb_datum){.n = first ? (uint64_t)first->number : 0});
    return 0;
}

static int check_size(struct decoder *d) {
    if (d->fields >= 0 && strbuf_ok(&d->json.out) && d->json.out.len <= d->out_max) return 0;
    return schema_refuse(d->why, OE_LIMIT, "the record is too large to show as JSON");
}

static int gather(struct decoder *d, const struct pb_message *m, struct pb_items parts,
                  struct pb_items *items) {
    const struct pb_file *with_extensions = d->resolver ? pb_file_of(d->resolver->reader) : d->file;
    int err = pb_gather(with_extensions, m, parts, items);
    d->fields -= 1 + m->fields.count + ITEM_COST * (int64_t)items->count;
    if (err)
        return schema_refuse(
            d->why, err, "the data of %.200s has too many values, or groups nested too deeply", m->full_name);
    return check_size(d);
}

static int put_entry(struct decoder *d, const struct pb_message *entry, struct pb_item *item) {
    const struct pb_field *key = entry->by_number.at[0], *value = entry->by_number.at[1];
    char text[PB_NUMBER_TEXT];
    if (key->type == PB_STRING)
        json_key_bytes(&d->json, (const char *)item->key.bytes, item->key.n);
    else
        json_key(&d->json, pb_number_text(key->type, item->key.n, text));

    struct pb_items all;
    int err = gather(d, entry, (struct pb_items){item, 1}, &all);
    struct pb_items rest = all;
    pb_items_take(&rest, key);
    if (!err) err = put_single(d, value, rest);
    free(all.at);
    return err;
}

static int put_field(struct decoder *d, const struct pb_field *f, struct pb_items items) {
    if (f->label != PB_REPEATED) return put_single(d, f, items);
    int err = 0;
    json_open(&d->json, pb_is_map(f) ? '{' : '[');
    for (size_t i = 0; i < items.count && !err && !(err = check_size(d)); i++) {
        err = pb_is_map(f) ? put_entry(d, f->message, items.at + i)
                           : put_single(d, f, (struct pb_items){items.at + i, 1});
    }
    json_close(&d->json, pb_is_map(f) ? '}' : ']');
    return err;
}

static void put_name(struct decoder *d, const struct pb_field *f) {
    if (!f->extendee) {
        json_key(&d->json, d->plain ? f->name : f->json_name);
        return;
    }
    char *name = xasprintf("[%s]", f->full_name);
    json_key(&d->json, name);
    free(name);
}

/* A message is decoded even if nobody wants it: only that finds an invalid Timestamp, Duration or Any. */
static bool may_skip(const struct decoder *d, const struct pb_field *f) {
    return d->depth == 1 && !f->message && !f->extendee && !field_set_has(d->wanted, f->name);
}

/* Without the braces. */
static int put_members(struct decoder *d, const struct pb_message *m, struct pb_items rest) {
    int err = 0;
    for (int32_t next = 0; !err && (next < m->by_number.count || rest.count);) {
        const struct pb_field *f = next < m->by_number.count ? m->by_number.at[next] : NULL;
        if (!f || (rest.count && rest.at->field->number < f->number))
            f = rest.at->field;
        else
            next++;
        struct pb_items items = pb_items_take(&rest, f);
        if ((!items.count && f->has_presence) || may_skip(d, f)) continue;

        put_name(d, f);
        err = put_field(d, f, items);
    }
    return err;
}

/* ---- well-known types ---- */

static struct pb_datum take_scalar(struct pb_items *rest, const struct pb_message *m, int32_t index) {
    struct pb_items items = pb_items_take(rest, m->by_number.at[index]);
    return items.count ? items.at->value : (struct pb_datum){0};
}

static int put_time(struct decoder *d, const struct pb_message *m, struct pb_items items) {
    struct pb_time t = {.seconds = (int64_t)take_scalar(&items, m, 0).n};
    t.nanos = (int32_t)take_scalar(&items, m, 1).n;
    json_raw(&d->json, NULL, "\"");
    if (!pb_time_print(m->special, t, &d->json.out))
        return schema_refuse(d->why, OE_MALFORMED, "%lld seconds and %d nanoseconds are not a valid %s",
                             (long long)t.seconds, t.nanos, m->full_name);
    strbuf_adds(&d->json.out, "\"");
    return 0;
}

static void put_field_mask(struct decoder *d, struct pb_items paths) {
    struct strbuf text;
    strbuf_init(&text, d->out_max);
    for (size_t i = 0; i < paths.count; i++) {
        if (i) strbuf_adds(&text, ",");
        pb_path_to_json(paths.at[i].value, &text);
    }
    json_str(&d->json, NULL, (struct kstr){text.s, (int32_t)text.len});
    d->json.out.failed |= !strbuf_ok(&text);
    strbuf_free(&text);
}

static int put_any(struct decoder *d, const struct pb_message *any, struct pb_items items) {
    struct pb_datum url = take_scalar(&items, any, 0);
    struct pb_item payload = {.value = take_scalar(&items, any, 1)};
    struct pb_items parts = {&payload, 1}, members = {0};
    const struct pb_message *m = pb_type_of_url(d->file, url);
    d->fields -= d->file->reach.count;
    int err = m ? pb_check(d->file, m, payload.value, d->why) : 0;
    if (err) return err;

    const struct pb_message *read = d->resolver ? pb_type_of_url(pb_file_of(d->resolver->reader), url) : NULL;
    if (m && read) m = pb_match(d->resolver, m, read);

    json_open(&d->json, '{');
    if (url.n || payload.value.n) {
        json_key(&d->json, "@type");
        put_string(d, url);
        if (!m || m->special) json_key(&d->json, "value");
        if (!m)
            json_base64(&d->json, NULL, payload.value.bytes, payload.value.n);
        else if (m->special)
            err = put_message(d, m, parts);
        else if (!(err = gather(d, m, parts, &members)))
            err = put_members(d, m, members);
    }
    json_close(&d->json, '}');
    free(members.at);
    return err;
}

static int put_items(struct decoder *d, const struct pb_message *m, struct pb_items items) {
    int err = 0;
    switch (m->special) {
    case PB_ANY: return put_any(d, m, items);
    case PB_TIMESTAMP:
    case PB_DURATION: return put_time(d, m, items);
    case PB_WRAPPER: return put_field(d, m->by_number.at[0], items);
    case PB_FIELD_MASK: put_field_mask(d, items); break;
    case PB_VALUE:
        if (items.count)
            return put_field(d, items.at->field,
                             pb_items_take(&(struct pb_items){items.at, items.count}, items.at->field));
        json_nil(&d->json, NULL);
        break;
    case PB_ORDINARY:
        json_open(&d->json, '{');
        err = put_members(d, m, items);
        json_close(&d->json, '}');
    }
    return err;
}

static int put_message(struct decoder *d, const struct pb_message *m, struct pb_items parts) {
    if (d->depth == DATA_DEPTH_MAX)
        return schema_refuse(d->why, OE_LIMIT, "the data is nested over %d levels deep", DATA_DEPTH_MAX);
    struct pb_items items;
    int err = gather(d, m, parts, &items);
    d->depth++;
    if (!err) err = put_items(d, m, items);
    d->depth--;
    free(items.at);
    return err;
}

/* The data is checked as a `written`, and shown as a `shown`. */
static int decode_root(struct decoder *d, const struct pb_message *written, const struct pb_message *shown,
                       struct pb_datum data, struct strbuf *out) {
    d->json.out = *out;
    d->fields = FIELDS_MAX;
    d->out_max = out->len + OUTPUT_SPARE + OUTPUT_FOR_EACH_BYTE * data.n;

    int err = pb_check(d->file, written, data, d->why);
    if (!err) err = put_message(d, shown, (struct pb_items){&(struct pb_item){.value = data}, 1});
    *out = d->json.out;
    return err ? err : check_size(d);
}

int pb_decode(const struct pb_file *file, const struct pb_message *m, struct pb_datum data,
              enum json_style style, const struct field_set *wanted, struct strbuf *out,
              struct schema_problem *why) {
    return decode_root(&(struct decoder){file, style == JSON_PLAIN, wanted, .why = why}, m, m, data, out);
}

int pb_decode_resolved(struct schema_resolver *resolver, const struct schema_data *data,
                       const struct field_set *wanted, struct strbuf *out, struct schema_problem *why) {
    struct decoder d = {pb_file_of(resolver->writer), true, wanted, .why = why, .resolver = resolver};
    const struct pb_message *written = pb_find_message(d.file, &resolver->written);
    const struct pb_message *read = pb_find_message(pb_file_of(resolver->reader), &resolver->read);
    return decode_root(&d, written, pb_match(resolver, written, read),
                       (struct pb_datum){data->bytes, data->len}, out);
}
