/* Errors, bounds, memory and texts of one compilation. */
#include <stdio.h>

#include "services/sql/compiler/tree.h"

enum { STEPS_MAX = 50 * 1000 * 1000, DEPTH_MAX = 400, TEXT_MAX = 16 << 20 };

void compile_abort(struct compiler *c) { longjmp(c->failure, 1); }

void compile_fail(struct compiler *c, int32_t location, const char *state, const char *format, ...) {
    char message[2 * sizeof c->error->message];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(message, sizeof message, format, arguments);
    va_end(arguments);

    sql_fail_at(c->error, location, state, "%s", message);
    compile_abort(c);
}

void compile_refuse(struct compiler *c, int32_t location, const char *what) {
    compile_fail(c, location, "0A000", "%s is not supported", what);
}

void compile_check_database(struct compiler *c, int32_t location, const char *database) {
    /* Every name of a database leads to the same cluster, and a view's creator may have used another. */
    if (c->view || same_name(database, c->context->database)) return;

    sql_fail_at(c->error, location, "0A000", "a reference to another database is not supported");
    c->error->kind = SQL_ERROR_OTHER_DATABASE;
    compile_abort(c);
}

void compile_step(struct compiler *c) {
    if (++c->steps % 4096) return;

    if (c->steps > STEPS_MAX) compile_fail(c, -1, "54001", "statement is too complex");
    if (c->context->is_cancelled && *c->context->is_cancelled)
        compile_fail(c, -1, "57014", "canceling statement due to user request");
}

void compile_enter(struct compiler *c) {
    compile_step(c);
    if (++c->depth > DEPTH_MAX) compile_fail(c, -1, "54001", "statement is nested too deeply");
}

void compile_leave(struct compiler *c) { c->depth--; }

/* ---- memory ---- */

void *compile_alloc(struct compiler *c, size_t size) {
    void *memory = arena_calloc(&c->scratch, 1, size ? size : 1);
    if (!memory) compile_fail(c, -1, "54001", "statement is too complex");
    return memory;
}

/* A list has room for a power of two of items, and for four at least. */
void *compile_grow(struct compiler *c, void *items, int n, size_t size) {
    if (n == 0) return compile_alloc(c, 4 * size);
    if (n < 4 || (n & (n - 1))) return items;

    return memcpy(compile_alloc(c, 2 * (size_t)n * size), items, (size_t)n * size);
}

void *compile_keep(struct compiler *c, const void *bytes, size_t size) {
    if (!size) return NULL;

    void *copy = arena_memdup(c->compilation->arena, bytes, size);
    if (copy) return copy;
    sql_fail_memory(c->error);
    compile_abort(c);
}

/* ---- texts ---- */

static void reserve_text(struct compiler *c, struct text *text, int more) {
    size_t needed = text->len + (size_t)more + 1;
    if (more < 0 || needed > TEXT_MAX) compile_fail(c, -1, "54001", "statement is too complex");
    if (needed <= text->cap) return;

    text->cap = needed + text->len;
    text->s = memcpy(compile_alloc(c, text->cap), text_string(*text), text->len);
}

const char *compile_format(struct compiler *c, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    int len = vsnprintf(NULL, 0, format, arguments);
    va_end(arguments);

    struct text text = {0};
    reserve_text(c, &text, len);
    va_start(arguments, format);
    vsnprintf(text.s, text.cap, format, arguments);
    va_end(arguments);
    return text.s;
}

void compile_append(struct compiler *c, struct text *text, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    int len = vsnprintf(NULL, 0, format, arguments);
    va_end(arguments);

    reserve_text(c, text, len);
    va_start(arguments, format);
    vsnprintf(text->s + text->len, text->cap - text->len, format, arguments);
    va_end(arguments);
    text->len += (size_t)len;
}

void compile_list(struct compiler *c, struct text *text, const char *item) {
    compile_append(c, text, "%s%s", text->len ? ", " : "", item);
}

bool name_is_among(const char *name, const char *names) {
    size_t len = strlen(name);
    if (!len || strchr(name, ' ')) return false;

    for (const char *at = strstr(names, name); at; at = strstr(at + 1, name))
        if (at[-1] == ' ' && at[len] == ' ') return true;
    return false;
}
