/* The format's table, and the small functions that its files share. */
#include "data/formats/avro/avro.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "data/formats/avro/program.h"

static const char kind_names[AVRO_UNDEFINED][8] = {"null",   "boolean", "int",    "long",   "float",
                                                   "double", "bytes",   "string", "record", "enum",
                                                   "fixed",  "array",   "map",    "union"};

const char *avro_kind_name(enum avro_kind kind) { return kind_names[kind]; }

enum avro_kind avro_kind_named(const char *name) {
    enum avro_kind kind = AVRO_NULL;
    while (kind < AVRO_UNDEFINED && strcmp(kind_names[kind], name) != 0) kind++;
    return kind;
}

const struct avro_member *avro_find(const struct avro_type *t, const char *name, size_t len) {
    if (len > UINT16_MAX) return NULL;

    const struct jvalue wanted = {J_STRING, (uint32_t)len, .text = name};
    for (uint32_t low = 0, high = t->count; low < high;) {
        uint32_t middle = low + (high - low) / 2;
        const struct avro_member *m = &t->members[t->members[middle].sorted];
        int order = jvalue_order(&(struct jvalue){J_STRING, m->name_len, .text = m->name}, &wanted);
        if (!order) return m;
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return NULL;
}

void avro_fault_set(struct avro_fault *f, int error, const char *format, ...) {
    va_list args;
    va_start(args, format);
    vsnprintf(f->text, sizeof f->text, format, args);
    va_end(args);
    f->error = error;
    f->cut = false;
    f->start = sizeof f->path - 1;
    f->path[f->start] = '\0';
}

void avro_fault_within(struct avro_fault *f, const char *format, ...) {
    if (f->cut) return;
    char step[sizeof f->path];
    va_list args;
    va_start(args, format);
    size_t n = (size_t)vsnprintf(step, sizeof step, format, args);
    va_end(args);
    f->cut = n > f->start;
    if (f->cut) return;
    f->start -= n;
    memcpy(f->path + f->start, step, n);
}

int avro_fault_tell(const struct avro_fault *f, struct schema_problem *why) {
    const char *path = f->path + f->start;
    if (!*path) return schema_refuse(why, f->error, "%s", f->text);
    return schema_refuse(why, f->error, "%s%s: %s", f->cut ? "..." : "", path + (*path == '.'), f->text);
}

static size_t size(const struct schema *s) {
    const struct avro_schema *a = avro_of(s);
    return sizeof *a + a->arena.first_size + a->arena.used + a->program_words * sizeof *a->program;
}

static bool name(const struct schema *s, const struct message_indexes *message, struct strbuf *out) {
    const struct avro_type *t = avro_of(s)->root.type;
    if (avro_named(t)) strbuf_adds(out, t->name);
    return avro_named(t);
}

static struct schema_shortcut shortcut(const struct schema *s) {
    const uint32_t *program = avro_of(s)->program;
    return (struct schema_shortcut){program ? program_accepts : NULL, program};
}

const struct format avro_format = {.parse = avro_parse,
                                   .free = avro_free,
                                   .size = size,
                                   .print = avro_print,
                                   .reads = avro_reads,
                                   .name = name,
                                   .check = avro_check,
                                   .shortcut = shortcut,
                                   .decode = avro_decode,
                                   .read_tree = avro_read_tree,
                                   .encode = avro_encode};
