/* Gives options their three shapes (struct pb_options). The same options can be written in many ways, and a
 * descriptor has them as the bytes of a message such as google.protobuf.FieldOptions. So:
 *
 *   a descriptor's bytes → written        written → bytes → merged
 *
 * An option that no import explains stays in the text and is left out of the bytes, as in Confluent's
 * registry; only those of confluent/meta.proto need no import to get there. Bytes that no import
 * explains are dropped: no text could say them. */
#include <stdlib.h>

#include "base/err.h"
#include "data/formats/protobuf/descriptor.h"
#include "data/formats/protobuf/items.h"
#include "data/formats/protobuf/link.h"
#include "data/formats/protobuf/scalar.h"
#include "data/formats/protobuf/steps.h"

enum { UNINTERPRETED_OPTION = 999 }; /* a field of all options, for a parser's unfinished work */

struct interpreter {
    struct pb_linker *l;
    struct pb_build *b;
    const struct pb_message *scope;
    struct strbuf bytes;
};

bool pb_says_map_entry(const struct pb_options *options) {
    bool says = false;
    if (!options) return false;
    for (struct pb_cursor c = pb_fields_of((struct pb_datum){options->bytes, options->len}); pb_next(&c);)
        if (c.tag == MESSAGE_OPTION_MAP_ENTRY) says = c.value.n;
    PB_EACH (const struct pb_value, v, options->written) {
        struct pb_datum d;
        if (!strcmp(v->name, "map_entry"))
            says = pb_literal_read(&(struct pb_field){.type = PB_BOOL}, v, &d) && d.n;
    }
    return says;
}

/* ---- from values to bytes; false: it does not fit, and the bytes are unfinished ---- */

/* The field that the first part of *name means. Advances *name to the next part. Not inlined, to keep its
 * buffer out of the recursion. */
static __attribute__((noinline)) const struct pb_field *take_field(struct interpreter *x,
                                                                   const struct pb_message *m,
                                                                   const char **name) {
    char part[PB_NAME_MAX + 1];
    bool is_extension = **name == '(' || **name == '[';
    const char *from = *name + is_extension;
    size_t len = strcspn(from, is_extension ? ")]" : ".");
    if (len > PB_NAME_MAX) return NULL;
    memcpy(part, from, len);
    part[len] = '\0';
    *name = from + len + is_extension;
    *name += **name == '.';
    if (!is_extension) return pb_find_name(&m->by_name, part);
    const struct pb_symbol *s = pb_resolve(x->l, x->scope, part, true);
    return s && !strcmp(s->extension->extendee->full_name, m->full_name) ? s->extension : NULL;
}

static bool write_named(struct interpreter *x, const struct pb_message *m, const char *name,
                        const struct pb_value *v, int depth);

/* rest: the parts of the name after the one that led to f */
static bool write_value(struct interpreter *x, const struct pb_field *f, const char *rest,
                        const struct pb_value *v, int depth) {
    uint32_t tag = PB_TAG(f->number, f->wire);
    bool fits = true;
    if (!*rest && v->kind == PB_BRACKETS) {
        PB_EACH (const struct pb_value, item, v->items) fits = fits && write_value(x, f, "", item, depth);
        return fits && f->label == PB_REPEATED;
    }
    if (!f->message) {
        struct pb_datum d;
        if (*rest || !pb_literal_read(f, v, &d)) return false;
        pb_write(&x->bytes, tag, d);
        return true;
    }
    if (depth == PB_OPTION_DEPTH_MAX || (!*rest && v->kind != PB_BRACES)) return false;
    size_t opened = pb_open(&x->bytes, tag);
    if (*rest)
        fits = write_named(x, f->message, rest, v, depth + 1);
    else
        PB_EACH (const struct pb_value, item, v->items)
            fits = fits && write_named(x, f->message, item->name, item, depth + 1);
    pb_close(&x->bytes, tag, opened);
    return fits;
}

static bool write_named(struct interpreter *x, const struct pb_message *m, const char *name,
                        const struct pb_value *v, int depth) {
    const struct pb_field *f = take_field(x, m, &name);
    return f && (depth || f->number != UNINTERPRETED_OPTION) && write_value(x, f, name, v, depth);
}

/* ---- from bytes to values ---- */

static int by_name_then_index(const void *a, const void *b) {
    const struct pb_value *x = *(void *const *)a, *y = *(void *const *)b;
    int order = strcmp(x->name, y->name);
    return order ? order : x->index - y->index;
}

static struct pb_value *add_value(struct pb_build *b, struct pb_list *list, const char *name) {
    struct pb_value *v = pb_add(b, list, sizeof *v);
    if (v) *v = (struct pb_value){.name = name, .index = list->count};
    return v;
}

static void read_message(struct interpreter *x, const struct pb_message *m, struct pb_items parts,
                         struct pb_list *out, int depth);

static void read_value(struct interpreter *x, struct pb_items parts, struct pb_value *v, int depth) {
    const struct pb_field *f = parts.at->field;
    if (!v) return;
    if (!f->message) {
        pb_literal_write(x->b, f, parts.at->value, v);
        return;
    }
    v->kind = PB_BRACES;
    read_message(x, f->message, parts, &v->items, depth + 1);
    v->items = pb_sorted(x->b, &v->items, by_name_then_index);
}

/* A repeated option is written once for each element; a repeated field within braces has a list. */
static void read_field(struct interpreter *x, struct pb_items items, struct pb_list *out, int depth) {
    const struct pb_field *f = items.at->field;
    const char *name =
        f->extendee ? arena_printf(x->b->arena, depth ? "[%s]" : "(%s)", f->full_name) : f->name;
    if (!name) {
        pb_fail(x->b, OE_LIMIT, "the schema's options need too much memory");
    } else if (f->label != PB_REPEATED) {
        if (f->has_presence || items.at->value.n) read_value(x, items, add_value(x->b, out, name), depth);
    } else {
        struct pb_value *list = depth && items.count > 1 ? add_value(x->b, out, name) : NULL;
        if (list) list->kind = PB_BRACKETS;
        for (size_t i = 0; i < items.count; i++)
            read_value(x, (struct pb_items){items.at + i, 1},
                       list ? add_value(x->b, &list->items, NULL) : add_value(x->b, out, name), depth);
    }
}

static void read_message(struct interpreter *x, const struct pb_message *m, struct pb_items parts,
                         struct pb_list *out, int depth) {
    struct pb_items all = {0};
    int err = depth > PB_OPTION_DEPTH_MAX ? OE_LIMIT : pb_gather(x->b->file, m, parts, &all);
    if (err)
        pb_fail(x->b, err, "an option's value of the type %s is %s", m->full_name,
                err == OE_MALFORMED ? "invalid" : "too large or too deep");
    for (struct pb_items rest = all; rest.count && !x->b->err;) {
        struct pb_items items = pb_items_take(&rest, rest.at->field);
        if (depth || items.at->field->number != UNINTERPRETED_OPTION) read_field(x, items, out, depth);
    }
    free(all.at);
}

static void read_options(struct interpreter *x, const struct pb_message *type, const struct pb_options *o,
                         struct pb_list *out) {
    read_message(x, type, (struct pb_items){&(struct pb_item){.value = {o->bytes, o->len}}, 1}, out, 0);
}

/* ---- all options of a file ---- */

/* Clients that encrypt fields look for their tags in the bytes, and tagging a schema adds no import. */
static void write_unimported_meta(struct interpreter *x, const struct pb_message *type,
                                  const struct pb_value *v) {
    struct pb_file *meta;
    size_t before = x->bytes.len;
    if (strncmp(v->name, "(confluent.", strlen("(confluent.")) != 0 ||
        pb_builtin("confluent/meta.proto", &meta, x->b->why))
        return;
    PB_EACH (const struct pb_field, f, meta->top.extensions) {
        size_t len = strlen(f->full_name);
        if (strncmp(v->name + 1, f->full_name, len) != 0 || v->name[len + 1] != ')' ||
            strcmp(f->extendee->full_name, type->full_name) != 0)
            continue;
        const char *rest = v->name + len + 2;
        if (!write_value(x, f, rest + (*rest == '.'), v, 0)) x->bytes.len = before;
    }
}

/* kind: the name of their message in descriptor.proto */
static void interpret(struct interpreter *x, struct pb_options *o, const char *kind) {
    struct pb_build *b = x->b;
    struct pb_file *descriptor;
    if (!o || b->err || (b->err = pb_builtin("google/protobuf/descriptor.proto", &descriptor, b->why)))
        return;
    const struct pb_message *type = NULL;
    PB_EACH (const struct pb_message, m, descriptor->top.messages)
        if (!strcmp(m->name, kind)) type = m;
    if (!type) return;
    if (b->file->from_descriptor) read_options(x, type, o, &o->written);
    strbuf_reset(&x->bytes);
    PB_EACH (struct pb_value, v, o->written) {
        size_t before = x->bytes.len;
        if (write_named(x, type, v->name, v, 0)) continue;
        x->bytes.len = before;
        write_unimported_meta(x, type, v);
        const struct pb_field *standard = pb_find_name(&type->by_name, v->name);
        if (standard && !b->file->is_stored && standard->number != UNINTERPRETED_OPTION &&
            (!standard->message || v->kind != PB_BRACES))
            pb_invalid(b, "the option '%s'%s%s needs a value of the type %s", v->name,
                       x->scope->parent ? " in " : "", x->scope->parent ? x->scope->full_name : "",
                       standard->type_name ? standard->type_name : pb_type_name(standard->type));
        v->index = o->merged.count;
        pb_push(b, &o->merged, v);
    }
    if (!strbuf_ok(&x->bytes)) pb_fail(b, OE_LIMIT, "the schema's options need too much memory");
    o->bytes = (const uint8_t *)pb_copy(b, x->bytes.s, x->bytes.len);
    o->len = b->err ? 0 : x->bytes.len;
    read_options(x, type, o, &o->merged);
    o->merged = pb_sorted(b, &o->merged, by_name_then_index);
}

static void interpret_scope(struct interpreter *x, const struct pb_message *m) {
    x->scope = m;
    interpret(x, m->options, m->parent ? "MessageOptions" : "FileOptions");
    PB_EACH (struct pb_field, f, m->fields) interpret(x, f->options, "FieldOptions");
    PB_EACH (struct pb_field, f, m->extensions) interpret(x, f->options, "FieldOptions");
    PB_EACH (struct pb_oneof, o, m->oneofs) interpret(x, o->options, "OneofOptions");
    PB_EACH (struct pb_range, r, m->extension_ranges)
        if (!r->continues) interpret(x, r->options, "ExtensionRangeOptions");
    PB_EACH (struct pb_enum, e, m->enums) {
        interpret(x, e->options, "EnumOptions");
        PB_EACH (struct pb_constant, c, e->constants) interpret(x, c->options, "EnumValueOptions");
    }
    PB_EACH (const struct pb_message, nested, m->messages) interpret_scope(x, nested);
}

void pb_link_options(struct pb_linker *l) {
    const struct pb_file *file = l->b->file;
    struct interpreter x = {.l = l, .b = l->b, .scope = &file->top};
    strbuf_init(&x.bytes, PB_MEMORY_MAX);
    PB_EACH (struct pb_service, s, file->services) {
        interpret(&x, s->options, "ServiceOptions");
        PB_EACH (struct pb_method, m, s->methods) interpret(&x, m->options, "MethodOptions");
    }
    interpret_scope(&x, &file->top);
    strbuf_free(&x.bytes);
}
