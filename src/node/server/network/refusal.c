/* By the layout of the messages (kafka/wire/message.h), which is alike in all APIs that the controller
 * serves. Where items of the response have an error code, there is one for each item of the request's arrays.
 * Names are taken over: fields and lists that are the same in both; else (the users of
 * AlterUserScramCredentials) from text to text, and bare numbers (the partitions of ElectLeaders) into the
 * first number. A number that has a default of its own is a result, not a name (the timestamp of
 * ListOffsets). */
#include "node/server/network/refusal.h"

#include <string.h>

#include "base/arena.h"
#include "base/assert.h"
#include "kafka/wire/api.h"
#include "kafka/wire/kerr.h"
#include "kafka/wire/message.h"

struct refuse {
    struct arena *arena;
    struct kstr message;
    int16_t error;
    bool full;
};

static size_t size_of(const struct field *f) {
    switch ((enum field_type)f->type) {
    case FIELD_BOOL:
    case FIELD_INT8: return 1;
    case FIELD_INT16:
    case FIELD_UINT16: return 2;
    case FIELD_INT32:
    case FIELD_UINT32: return 4;
    case FIELD_INT64:
    case FIELD_FLOAT64: return 8;
    case FIELD_UUID: return 16;
    case FIELD_STRING: return sizeof(struct kstr);
    case FIELD_BYTES: return sizeof(struct kbytes);
    case FIELD_RECORDS: return sizeof(struct krecords);
    case FIELD_STRUCT: break;
    }
    return f->of->size;
}

static bool is_plain(const struct field *f) { return !f->array && !f->pointer && f->type != FIELD_STRUCT; }

static void set_default(const struct field *f, char *x) {
    const int32_t null = -1;
    if (f->array)
        memcpy(x + f->count, f->value == -1 ? &null : &(int32_t){0}, sizeof null);
    else if (f->type == FIELD_STRING)
        *(struct kstr *)(void *)(x + f->offset) = f->value == -1 ? KSTR_NULL : KSTR("");
    else if (f->type == FIELD_BYTES)
        *(struct kbytes *)(void *)(x + f->offset) = f->value == -1 ? KBYTES_NULL : (struct kbytes){0};
    else if (is_plain(f) && f->type != FIELD_UUID && f->type != FIELD_RECORDS && f->type != FIELD_FLOAT64)
        memcpy(x + f->offset, &f->value, size_of(f)); /* little-endian */
}

/* The first field of the type, NULL: none. */
static const struct field *first_of(const struct shape *s, enum field_type type, const char *name) {
    for (int i = 0; i < s->n; i++)
        if (is_plain(&s->fields[i]) && s->fields[i].type == type &&
            (!name || !strcmp(s->fields[i].name, name)))
            return &s->fields[i];
    return NULL;
}

/* The field that names an item: its first text other than the error message. */
static const struct field *name_of(const struct shape *s) {
    for (int i = 0; i < s->n; i++)
        if (is_plain(&s->fields[i]) && s->fields[i].type == FIELD_STRING &&
            strcmp(s->fields[i].name, "errorMessage") != 0)
            return &s->fields[i];
    return NULL;
}

static void copy_field(const struct field *to, char *x, const struct field *from, const char *y) {
    memcpy(x + to->offset, y + from->offset, size_of(to));
}

static void name_item(const struct shape *to, char *x, const struct shape *from, const char *y) {
    bool named = false;
    for (int i = 0; i < to->n; i++) {
        const struct field *f = &to->fields[i];
        bool names = is_plain(f) && (f->type == FIELD_STRING || !f->value);
        const struct field *same = names ? first_of(from, (enum field_type)f->type, f->name) : NULL;
        if (same) copy_field(f, x, same, y);
        named |= same && f->type == FIELD_STRING;
    }
    const struct field *text = name_of(to), *first = first_of(from, FIELD_STRING, NULL);
    if (!named && text && first) copy_field(text, x, first, y);
}

static const char *array_at(const struct field *f, const char *x, int32_t *n) {
    const char *items;
    memcpy(&items, x + f->offset, sizeof items);
    memcpy(n, x + f->count, sizeof *n);
    if (*n < 0) *n = 0;
    return items;
}

static void fill(struct refuse *r, const struct shape *to, char *x, const struct shape *from, const char *y);

static void fill_item(struct refuse *r, const struct shape *to, char *x, const struct field *from,
                      const char *item) {
    const struct field *plain = NULL;
    for (int i = 0; i < to->n; i++) set_default(&to->fields[i], x);
    if (from->type == FIELD_STRUCT) {
        name_item(to, x, from->of, item);
        fill(r, to, x, from->of, item);
        return;
    }
    plain = from->type == FIELD_STRING ? name_of(to) : first_of(to, (enum field_type)from->type, NULL);
    if (plain) memcpy(x + plain->offset, item, size_of(plain));
    fill(r, to, x, NULL, NULL);
}

/* An item for each of the request's arrays. */
static void answer_items(struct refuse *r, const struct field *array, char *x, const struct shape *from,
                         const char *y) {
    int32_t total = 0, n, at = 0;
    for (int i = 0; i < from->n; i++)
        if (from->fields[i].array) {
            array_at(&from->fields[i], y, &n);
            total += n;
        }
    char *items = arena_calloc(r->arena, (size_t)total, array->of->size);
    if (!items) {
        r->full = true;
        return;
    }
    for (int i = 0; i < from->n; i++) {
        if (!from->fields[i].array) continue;
        const char *asked = array_at(&from->fields[i], y, &n);
        for (int32_t k = 0; k < n; k++, at++)
            fill_item(r, array->of, items + (size_t)at * array->of->size, &from->fields[i],
                      asked + (size_t)k * size_of(&from->fields[i]));
    }
    memcpy(x + array->offset, &items, sizeof items);
    memcpy(x + array->count, &total, sizeof total);
}

static bool same_layout(const struct shape *a, const struct shape *b) {
    bool same = a->n == b->n && a->size == b->size;
    for (int i = 0; same && i < a->n; i++) {
        const struct field *f = &a->fields[i], *g = &b->fields[i];
        same = f->type == g->type && f->offset == g->offset && !strcmp(f->name, g->name) &&
               (f->type != FIELD_STRUCT || same_layout(f->of, g->of));
    }
    return same;
}

/* Takes over a list that the request has as well, such as the entity of a quota. False: the request has no
 * such list. */
static bool borrow_list(const struct field *f, char *x, const struct shape *from, const char *y) {
    for (int i = 0; i < from->n; i++) {
        const struct field *g = &from->fields[i];
        if (!g->array || g->type != FIELD_STRUCT || strcmp(f->name, g->name) || !same_layout(f->of, g->of))
            continue;
        const void *list;
        memcpy(&list, y + g->offset, sizeof list);
        memcpy(x + f->offset, &list, sizeof list);
        memcpy(x + f->count, y + g->count, sizeof(int32_t));
        return true;
    }
    return false;
}

/* Is there an error code in it, or in the items of its lists? */
static bool holds_code(const struct shape *s) {
    bool holds = first_of(s, FIELD_INT16, "errorCode") != NULL;
    for (int i = 0; !holds && i < s->n; i++)
        holds = s->fields[i].array && s->fields[i].type == FIELD_STRUCT && holds_code(s->fields[i].of);
    return holds;
}

/* from NULL: there is nothing more in the request. */
static void fill(struct refuse *r, const struct shape *to, char *x, const struct shape *from, const char *y) {
    const struct field *code = first_of(to, FIELD_INT16, "errorCode");
    const struct field *message = first_of(to, FIELD_STRING, "errorMessage");
    if (code) memcpy(x + code->offset, &r->error, sizeof r->error);
    if (message) memcpy(x + message->offset, &r->message, sizeof r->message);
    for (int i = 0; from && !r->full && i < to->n; i++) {
        const struct field *f = &to->fields[i];
        if (!f->array || f->type != FIELD_STRUCT || borrow_list(f, x, from, y)) continue;
        if (holds_code(f->of)) answer_items(r, f, x, from, y);
    }
}

void *refusal(int16_t key, const void *request, int16_t error, const char *message, struct arena *a) {
    const struct api *api = api_find(key);
    struct refuse r = {
        .arena = a, .error = error, .message = kstr_of(message ? message : kerr_message(error))};
    char *response = arena_calloc(a, 1, api->response->shape->size);
    if (!response) return NULL;
    api->response->init(response);
    fill(&r, api->response->shape, response, request ? api->request->shape : NULL, request);
    return r.full ? NULL : response;
}

void refusal_init(int16_t key, void *response, int16_t error, const char *message) {
    const struct api *api = api_find(key);
    const struct field *code = first_of(api->response->shape, FIELD_INT16, "errorCode");
    const struct field *text = first_of(api->response->shape, FIELD_STRING, "errorMessage");
    ASSERT(code && (text || !message));

    api->response->init(response);
    memcpy((char *)response + code->offset, &error, sizeof error);
    if (message) *(struct kstr *)(void *)((char *)response + text->offset) = kstr_of(message);
}

const void *refusal_add(int16_t key, const void *to, const void *more, struct arena *a) {
    const struct shape *s = api_find(key)->response->shape;
    char *x = arena_memdup(a, to, s->size);
    for (int i = 0; x && i < s->n; i++) {
        const struct field *f = &s->fields[i];
        int32_t n, more_n;
        if (!f->array || f->type != FIELD_STRUCT) continue;
        const char *items = array_at(f, x, &n), *others = array_at(f, more, &more_n);
        if (!more_n) continue;
        char *all = arena_calloc(a, (size_t)n + (size_t)more_n, f->of->size);
        if (!all) return NULL;
        if (n) memcpy(all, items, (size_t)n * f->of->size);
        memcpy(all + (size_t)n * f->of->size, others, (size_t)more_n * f->of->size);
        n += more_n;
        memcpy(x + f->offset, &all, sizeof all);
        memcpy(x + f->count, &n, sizeof n);
    }
    return x;
}

static bool has_error(const struct shape *s, const char *x, int16_t error) {
    const struct field *code = first_of(s, FIELD_INT16, "errorCode");
    if (code && !memcmp(x + code->offset, &error, sizeof error)) return true;
    for (int i = 0; i < s->n; i++) {
        const struct field *f = &s->fields[i];
        if (f->type != FIELD_STRUCT || !f->array) continue;
        int32_t n;
        const char *items = array_at(f, x, &n);
        for (int32_t k = 0; k < n; k++)
            if (has_error(f->of, items + (size_t)k * f->of->size, error)) return true;
    }
    return false;
}

bool response_has_error(int16_t key, const void *response, int16_t error) {
    return has_error(api_find(key)->response->shape, response, error);
}
