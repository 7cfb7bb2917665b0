/* Builds and searches the lists of model.h. Searches are binary, so no choice of names makes them slow. */
#include "data/formats/protobuf/model.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/search.h"
#include "data/formats/format.h"

const char *pb_type_name(enum pb_type type) {
    static const char names[PB_TYPES][9] = {
        "",      "double",  "float", "int64",  "uint64", "int32",    "fixed64",  "fixed32", "bool",  "string",
        "group", "message", "bytes", "uint32", "enum",   "sfixed32", "sfixed64", "sint32",  "sint64"};
    return names[type];
}

const char *pb_edition_name(enum pb_edition edition) {
    static const char names[][7] = {"proto2", "proto3", "2023", "2024"};
    return names[edition - PB_PROTO2];
}

/* ---- finding ---- */

int pb_by_name(const void *a, const void *b) {
    return strcmp(**(const char *const *const *)a, **(const char *const *const *)b);
}

int pb_fields_by_number(const void *a, const void *b) {
    const struct pb_field *x = *(void *const *)a, *y = *(void *const *)b;
    return (x->number > y->number) - (x->number < y->number);
}

int pb_fields_by_extendee(const void *a, const void *b) {
    const struct pb_field *x = *(void *const *)a, *y = *(void *const *)b;
    int order = x->extendee == y->extendee ? 0 : strcmp(x->extendee->full_name, y->extendee->full_name);
    return order ? order : pb_fields_by_number(a, b);
}

int pb_ranges_by_start(const void *a, const void *b) {
    const struct pb_range *x = *(void *const *)a, *y = *(void *const *)b;
    if (x->name && y->name) return strcmp(x->name, y->name);
    if (x->name || y->name) return x->name ? 1 : -1;
    return (x->from > y->from) - (x->from < y->from);
}

/* The first item that is equal to `like`. */
static void *find(const struct pb_list *sorted, const void *like, int (*order)(const void *, const void *)) {
    int32_t first = lower_bound(i, sorted->count, order(&sorted->at[i], &like) < 0);
    return first < sorted->count && !order(&sorted->at[first], &like) ? sorted->at[first] : NULL;
}

void *pb_find_name(const struct pb_list *sorted, const char *name) { return find(sorted, &name, pb_by_name); }

int pb_fields_by_json_name(const void *a, const void *b) {
    const struct pb_field *x = *(void *const *)a, *y = *(void *const *)b;
    return strcmp(x->json_name, y->json_name);
}

const struct pb_field *pb_find_json_name(const struct pb_message *m, const char *name) {
    return find(&m->by_json_name, &(struct pb_field){.json_name = name}, pb_fields_by_json_name);
}

const struct pb_field *pb_find_number(const struct pb_file *file, const struct pb_message *m,
                                      int32_t number) {
    for (int32_t low = 0, high = m->by_number.count; low < high;) {
        int32_t middle = low + (high - low) / 2;
        const struct pb_field *f = m->by_number.at[middle];
        if (f->number == number) return f;
        if (f->number < number)
            low = middle + 1;
        else
            high = middle;
    }
    return m->extension_ranges.count ? pb_find_extension(file, m, number) : NULL;
}

const struct pb_field *pb_find_extension(const struct pb_file *file, const struct pb_message *m,
                                         int32_t number) {
    return find(&file->extensions, &(struct pb_field){.number = number, .extendee = m},
                pb_fields_by_extendee);
}

static int constants_by_number(const void *a, const void *b) {
    const struct pb_constant *x = *(void *const *)a, *y = *(void *const *)b;
    return (x->number > y->number) - (x->number < y->number);
}

const struct pb_constant *pb_find_constant(const struct pb_enum *e, int32_t number) {
    return find(&e->by_number, &(struct pb_constant){.number = number}, constants_by_number);
}

const struct pb_symbol *pb_find_symbol(const struct pb_file *file, const char *full_name) {
    PB_EACH (const struct pb_file, f, file->reach) {
        const struct pb_symbol *s = pb_find_name(&f->symbols, full_name);
        if (s) return s;
    }
    return NULL;
}

/* Implied types come last here, as in Confluent's registry, but protoc puts them where their map or group is.
 * A record is not of such a type, so an index that leads to one was counted with those types first. */
static const struct pb_message *nested_at(const struct pb_message *m, int32_t index) {
    if (index < 0 || index >= m->messages.count) return NULL;
    const struct pb_message *found = m->messages.at[index];
    if (!found->implied) return found;
    PB_EACH (const struct pb_message, other, m->messages) index -= other->implied;
    return index < 0 ? NULL : m->messages.at[index];
}

const struct pb_message *pb_find_message(const struct pb_file *file, const struct message_indexes *indexes) {
    if (!indexes || !indexes->count) return nested_at(&file->top, 0);
    const struct pb_message *m = &file->top;
    for (int32_t i = 0; m && i < indexes->count; i++) m = nested_at(m, indexes->at[i]);
    return m;
}

const char *pb_option(const struct pb_options *options, const char *name) {
    const struct pb_value *v = NULL;
    if (options && strncmp(name, "features.", strlen("features.")))
        v = pb_find_name(&options->merged, name);
    else if (options && (v = pb_find_name(&options->merged, "features")))
        v = v->kind == PB_BRACES ? pb_find_name(&v->items, name + strlen("features.")) : NULL;
    return v && v->kind == PB_WORD ? v->text : "";
}

/* ---- building ---- */

bool pb_fail(struct pb_build *b, int err, const char *format, ...) {
    if (b->err) return false;
    char text[2 * sizeof b->why->text];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    b->err = schema_refuse(b->why, err, "%s", text);
    return false;
}

void *pb_new(struct pb_build *b, size_t size) {
    void *p = arena_calloc(b->arena, 1, size);
    if (!p) pb_fail(b, OE_LIMIT, "the schema needs more than %zu MiB of memory", b->arena->limit >> 20);
    return p;
}

const char *pb_copy(struct pb_build *b, const void *text, size_t len) {
    char *copy = len ? pb_new(b, len + 1) : NULL;
    return copy ? memcpy(copy, text, len) : "";
}

/* A list has 2, 4, 8 ... places, of which one is for the NULL. */
void pb_push(struct pb_build *b, struct pb_list *list, const void *item) {
    size_t count = (size_t)list->count;
    if (!(count & (count + 1))) {
        void **at = pb_new(b, 2 * (count + 1) * sizeof *at);
        if (!at) return;
        if (count) memcpy(at, list->at, count * sizeof *at);
        list->at = at;
    }
    list->at[list->count++] = (void *)item;
}

void *pb_add(struct pb_build *b, struct pb_list *list, size_t size) {
    void *item = pb_new(b, size);
    if (!b->err) pb_push(b, list, item); /* the caller would leave it empty */
    return b->err ? NULL : item;
}

struct pb_message *pb_add_message(struct pb_build *b, struct pb_message *scope) {
    if (scope->depth == SCHEMA_DEPTH_MAX)
        pb_fail(b, OE_LIMIT, "messages are nested over %d levels deep", SCHEMA_DEPTH_MAX);
    struct pb_message *m = pb_add(b, &scope->messages, sizeof *m);
    if (m) *m = (struct pb_message){.name = "", .parent = scope, .depth = scope->depth + 1, .file = b->file};
    return m;
}

struct pb_list pb_sorted(struct pb_build *b, const struct pb_list *list,
                         int (*order)(const void *, const void *)) {
    size_t count = (size_t)list->count, in_order = 1;
    while (in_order < count && order(&list->at[in_order - 1], &list->at[in_order]) <= 0) in_order++;
    if (in_order >= count) return *list;
    void **at = pb_new(b, (count + 1) * sizeof *at);
    if (!at) return (struct pb_list){0};
    qsort(memcpy(at, list->at, count * sizeof *at), count, sizeof *at, order);
    return (struct pb_list){at, list->count};
}

const char *pb_camel_case(struct pb_build *b, const char *name, bool for_entry) {
    if (!for_entry && !strchr(name, '_')) return name;
    char *camel = pb_new(b, strlen(name) + sizeof "Entry"), *at = camel;
    if (!camel) return "";
    for (bool capital = for_entry; *name; capital = *name++ == '_')
        if (*name != '_') *at++ = (char)(capital ? toupper((unsigned char)*name) : *name);
    if (for_entry) memcpy(at, "Entry", sizeof "Entry");
    return camel;
}

const char *pb_lower_case(struct pb_build *b, const char *name) {
    char *lower = pb_new(b, strlen(name) + 1);
    for (size_t i = 0; lower && name[i]; i++) lower[i] = (char)tolower((unsigned char)name[i]);
    return lower ? lower : "";
}
