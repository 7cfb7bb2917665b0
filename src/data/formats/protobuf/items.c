/* Collects every occurrence, then drops the ones that a later one replaces. Sorting does that in n log n,
 * whatever the number of fields, oneofs and keys. */
#include "data/formats/protobuf/items.h"

#include <stdlib.h>

#include "base/err.h"
#include "data/formats/protobuf/scalar.h"

enum { ITEMS_MAX = 1 << 22 }; /* in one message */

static int compare(uint64_t a, uint64_t b) { return (a > b) - (a < b); }

static int by_oneof(const void *a, const void *b) {
    const struct pb_item *x = a, *y = b;
    int order = compare((uintptr_t)x->field->oneof, (uintptr_t)y->field->oneof);
    return order ? order : compare(x->order, y->order);
}

static int compare_keys(const struct pb_item *x, const struct pb_item *y) {
    size_t shared = x->key.n < y->key.n ? x->key.n : y->key.n;
    int order = x->key.bytes && y->key.bytes ? memcmp(x->key.bytes, y->key.bytes, shared) : 0;
    return order ? order : compare(x->key.n, y->key.n);
}

static int by_number(const void *a, const void *b) {
    const struct pb_item *x = a, *y = b;
    int order = x->field == y->field ? compare_keys(x, y) : x->field->number - y->field->number;
    return order ? order : compare(x->order, y->order);
}

/* false: the entry counts as unknown. */
static bool read_key(struct pb_item *item) {
    const struct pb_field *key = item->field->message->by_number.at[0],
                          *value = item->field->message->by_number.at[1];
    bool known = true;
    for (struct pb_cursor c = pb_fields_of(item->value); pb_next(&c);) {
        if (c.tag == PB_TAG(1, key->wire)) item->key = c.value;
        if (c.tag == PB_TAG(2, value->wire)) known = !pb_is_unknown_constant(value, c.value.n);
    }
    /* A number has several encodings. */
    if (key->wire == PB_VARINT)
        pb_integer_to_wire(key->type, pb_integer_from_wire(key->type, item->key.n), &item->key.n);
    return known;
}

static int add(struct pb_items *items, const struct pb_field *f, struct pb_datum value) {
    struct pb_item item = {.field = f, .value = value, .order = items->count};
    if (pb_is_unknown_constant(f, value.n) || (pb_is_map(f) && !read_key(&item))) return 0;
    size_t count = items->count;
    if (count == ITEMS_MAX) return OE_LIMIT;
    if (!count || (count >= 16 && !(count & (count - 1)))) {
        struct pb_item *at = realloc(items->at, (count ? 2 * count : 16) * sizeof *at);
        if (!at) return OE_NOMEM;
        items->at = at;
    }
    items->at[items->count++] = item;
    return 0;
}

static int add_packed(struct pb_items *items, const struct pb_field *f, struct pb_datum packed) {
    int err = 0;
    struct pb_datum value;
    for (const uint8_t *at = packed.bytes, *end = at + packed.n; !err && at < end;) {
        if (!(at = pb_read_plain(at, end, f->wire, &value))) return OE_MALFORMED;
        err = add(items, f, value);
    }
    return err;
}

/* In each oneof, only the items after the last change of member count. */
static void settle_oneofs(struct pb_items *items) {
    size_t members = 0, kept = 0, run = 0;
    for (size_t i = 0; i < items->count; i++) members += items->at[i].field->oneof != NULL;
    if (members < 2) return;
    qsort(items->at, items->count, sizeof *items->at, by_oneof);
    for (size_t i = 0; i < items->count; i++) {
        const struct pb_field *f = items->at[i].field, *before = kept ? items->at[kept - 1].field : NULL;
        if (f != before && before && f->oneof && f->oneof == before->oneof) kept = run;
        if (f != before) run = kept;
        items->at[kept++] = items->at[i];
    }
    items->count = kept;
}

static void settle_fields(struct pb_items *items) {
    size_t in_order = 1, kept = 0;
    while (in_order < items->count && by_number(&items->at[in_order - 1], &items->at[in_order]) < 0)
        in_order++;
    if (in_order < items->count) qsort(items->at, items->count, sizeof *items->at, by_number);
    for (size_t i = 0; i < items->count; i++) {
        const struct pb_item *item = &items->at[i];
        const struct pb_field *f = item->field;
        bool replaced =
            i + 1 < items->count && item[1].field == f &&
            (pb_is_map(f) ? !compare_keys(item, item + 1) : !f->message && f->label != PB_REPEATED);
        if (!replaced) items->at[kept++] = *item;
    }
    items->count = kept;
}

int pb_gather(const struct pb_file *file, const struct pb_message *m, struct pb_items parts,
              struct pb_items *out) {
    *out = (struct pb_items){0};
    for (size_t i = 0; i < parts.count; i++) {
        struct pb_cursor c = pb_fields_of(parts.at[i].value);
        while (pb_next(&c)) {
            const struct pb_field *f = pb_find_number(file, m, (int32_t)(c.tag >> 3));
            int err = !f                                             ? 0
                      : (c.tag & 7) == f->wire                       ? add(out, f, c.value)
                      : (c.tag & 7) == PB_LEN && pb_may_be_packed(f) ? add_packed(out, f, c.value)
                                                                     : 0;
            if (err) return err;
        }
        if (c.broken) return OE_MALFORMED;
    }
    settle_oneofs(out);
    settle_fields(out);
    return 0;
}

struct pb_items pb_items_take(struct pb_items *rest, const struct pb_field *f) {
    struct pb_items taken = {rest->at, 0};
    for (; rest->count && rest->at->field == f; rest->at++, rest->count--) taken.count++;
    return taken;
}
