/* Prints a file in the layout of Confluent's registry, whose texts are in `_schemas` topics and are hashed
 * into guids: no comments, two blanks for each level, and a message's parts in a fixed order.
 *
 *   FORM_CANONICAL    names, options and numbers as they were written
 *   FORM_MEANING      full names; one spelling for options, ranges and maps; imports sorted
 *   FORM_NORMALIZED   the same, and fields and constants sorted by number
 *
 * Messages are never sorted, because records name them by their place. */
#include <stdio.h>

#include "data/formats/protobuf/scalar.h"
#include "data/formats/protobuf/steps.h"
#include "data/formats/protobuf/token.h"

/* Indentation and full names can make a text hundreds of times as long as its source. */
enum { TEXT_MAX = 8 * SCHEMA_TEXT_MAX };

struct printer {
    struct strbuf *out;
    size_t start; /* where the text begins in `out` */
    const struct pb_file *file;
    enum schema_form form;
    bool plain; /* not FORM_CANONICAL */
    int level;
    bool in_line;
    struct pb_build lists;
};

typedef int order_fn(const void *, const void *);

static void put(struct printer *p, const char *text) {
    if (p->out->len - p->start > TEXT_MAX) p->out->failed = true;
    if (!strbuf_ok(p->out)) return;
    if (!p->in_line && p->level > 0) strbuf_addf(p->out, "%*s", 2 * p->level, "");
    strbuf_adds(p->out, text);
    p->in_line = !*text || text[strlen(text) - 1] != '\n';
}

static void put_three(struct printer *p, const char *first, const char *second, const char *third) {
    put(p, first);
    put(p, second);
    put(p, third);
}

static void put_number(struct printer *p, const char *before, int32_t n) {
    put(p, before);
    strbuf_addf(p->out, "%d", n);
}

static void put_quoted(struct printer *p, const char *text, size_t len) {
    put(p, "\"");
    if (strbuf_ok(p->out)) pb_escape(p->out, text, len, true);
    put(p, "\"");
}

/* The first part of a block ends the line of its brace; later ones begin with an empty line. */
static void begin_part(struct printer *p, bool exists) {
    if (!exists) return;
    p->level--;
    put(p, "\n");
    p->level++;
}

static void open_block(struct printer *p, const char *keyword, const char *name) {
    put_three(p, keyword, name, " {");
    p->level++;
}

static void close_block(struct printer *p, const char *closing) {
    p->level--;
    put(p, closing);
}

static struct pb_list sorted_if(struct printer *p, bool wanted, const struct pb_list *list, order_fn *order) {
    return wanted ? pb_sorted(&p->lists, list, order) : *list;
}

/* ---- options ---- */

static void put_value(struct printer *p, const struct pb_value *v, bool is_option);

/* sign: what stands between a name and its value */
static void put_items(struct printer *p, const struct pb_list *items, const char *brackets, const char *sign,
                      bool may_be_short) {
    bool is_short = may_be_short && items->count == 1;
    put(p, (char[]){brackets[0], is_short ? '\0' : '\n', '\0'});
    p->level += !is_short;
    for (int32_t i = 0; i < items->count && strbuf_ok(p->out); i++) {
        const struct pb_value *v = items->at[i];
        if (v->name) put_three(p, v->name, sign, "");
        put_value(p, v, v->name && *sign == ' ');
        if (!is_short) put(p, i + 1 < items->count ? ",\n" : "\n");
    }
    p->level -= !is_short;
    put(p, brackets + 1);
}

static void put_value(struct printer *p, const struct pb_value *v, bool is_option) {
    switch (v->kind) {
    case PB_WORD: put(p, v->text); break;
    case PB_QUOTED: put_quoted(p, v->text, v->len); break;
    case PB_BRACES: put_items(p, &v->items, "{}", ": ", false); break;
    case PB_BRACKETS: put_items(p, &v->items, "[]", "", is_option); break;
    }
}

static struct pb_list options_of(const struct printer *p, const struct pb_options *o) {
    return !o ? (struct pb_list){0} : p->plain ? o->merged : o->written;
}

static void put_option_lines(struct printer *p, const struct pb_options *o, bool as_part) {
    struct pb_list list = options_of(p, o);
    begin_part(p, as_part && list.count);
    PB_EACH (const struct pb_value, v, list) {
        put_three(p, "option ", v->name, " = ");
        put_value(p, v, true);
        put(p, ";\n");
    }
}

static void put_in_brackets(struct printer *p, struct pb_list options) {
    if (!options.count) return;
    put(p, " ");
    put_items(p, &options, "[]", " = ", true);
}

/* With `default` and `json_name`, which come last, or in their place among sorted names. */
static struct pb_list options_of_field(struct printer *p, const struct pb_field *f) {
    struct pb_value more[2];
    int count = 0, next = 0;
    if (f->default_value) {
        more[count] = p->plain ? *f->plain_default : *f->default_value;
        more[count++].name = "default";
    }
    if (f->names_json && (!p->plain || strcmp(f->json_name, pb_camel_case(&p->lists, f->name, false))))
        more[count++] = (struct pb_value){.name = "json_name",
                                          .kind = PB_QUOTED,
                                          .text = f->json_name,
                                          .len = (uint32_t)strlen(f->json_name)};
    struct pb_list own = options_of(p, f->options), all = {0};
    if (!count) return own;
    for (int32_t i = 0; i <= own.count; i++) {
        const struct pb_value *v = i < own.count ? own.at[i] : NULL;
        for (; next < count && (!v || (p->plain && strcmp(more[next].name, v->name) < 0)); next++) {
            struct pb_value *copy = pb_add(&p->lists, &all, sizeof *copy);
            if (copy) *copy = more[next];
        }
        if (v) pb_push(&p->lists, &all, v);
    }
    return all;
}

/* ---- types ---- */

static void put_ranges(struct printer *p, const struct pb_list *ranges, int32_t max) {
    struct pb_list list = sorted_if(p, p->plain, ranges, pb_ranges_by_start);
    begin_part(p, list.count);
    for (int32_t i = 0; i < list.count; i++) {
        const struct pb_range *r = list.at[i];
        put(p, p->in_line ? ", " : r->for_extensions ? "extensions " : "reserved ");
        if (!r->name)
            put_number(p, "", r->from);
        else if (p->file->edition >= PB_2023 && pb_is_name(r->name, strlen(r->name)))
            put(p, r->name);
        else
            put_quoted(p, r->name, strlen(r->name));
        bool says_to = p->plain ? r->to != r->from : r->says_to;
        if (says_to && r->to == max) put(p, " to max");
        if (says_to && r->to != max) put_number(p, " to ", r->to);
        if (!p->plain && i + 1 < list.count && ((struct pb_range *)list.at[i + 1])->continues) continue;
        /* Generated code has lost these options, so they cannot tell schemas apart. */
        if (p->form != FORM_MEANING) put_in_brackets(p, options_of(p, r->options));
        put(p, ";\n");
    }
}

static void put_visibility(struct printer *p, enum pb_visibility v) {
    put(p, v == PB_EXPORT ? "export " : v == PB_LOCAL ? "local " : "");
}

static int constants_by_number_and_name(const void *a, const void *b) {
    const struct pb_constant *x = *(void *const *)a, *y = *(void *const *)b;
    if (x->number == y->number) return strcmp(x->name, y->name);
    return x->number < y->number ? -1 : 1;
}

static void put_enum(struct printer *p, const struct pb_enum *e) {
    put_visibility(p, e->visibility);
    open_block(p, "enum ", e->name);
    put_ranges(p, &e->reserved, INT32_MAX);
    begin_part(p, !e->reserved.count);
    put_option_lines(p, e->options, false);
    struct pb_list list =
        sorted_if(p, p->form == FORM_NORMALIZED, &e->constants, constants_by_number_and_name);
    /* Sorting must not put a negative number before the 0, with which most enums have to begin. */
    const struct pb_constant *first = NULL;
    PB_EACH (const struct pb_constant, c, list)
        if (!first && !c->number && p->form == FORM_NORMALIZED) first = c;
    for (int32_t i = first ? -1 : 0; i < list.count; i++) {
        const struct pb_constant *c = i < 0 ? first : list.at[i];
        if (i >= 0 && c == first) continue;
        put(p, c->name);
        put_number(p, " = ", c->number);
        put_in_brackets(p, options_of(p, c->options));
        put(p, ";\n");
    }
    close_block(p, "}\n");
}

static void put_type_name(struct printer *p, const char *written, const char *full_name) {
    put_three(p, p->plain ? "." : "", p->plain ? full_name : written, "");
}

static void put_type(struct printer *p, const struct pb_field *f) {
    if (f->type_name)
        put_type_name(p, f->type_name, f->message ? f->message->full_name : f->enumeration->full_name);
    else
        put(p, pb_type_name(f->type));
}

/* Whether the field that owns the type stands for it, too. */
static bool is_hidden(const struct printer *p, const struct pb_message *m) {
    return m->implied || (p->plain && m->owner);
}

static void put_members(struct printer *p, const struct pb_message *m);

static void put_field(struct printer *p, const struct pb_field *f) {
    static const char labels[][10] = {"", "optional ", "required ", "repeated "};
    if (pb_is_map(f) && is_hidden(p, f->message)) {
        put(p, "map<");
        put_type(p, f->message->by_number.at[0]);
        put(p, ", ");
        put_type(p, f->message->by_number.at[1]);
        put_three(p, "> ", f->name, "");
    } else if (f->type == PB_GROUP) {
        put_three(p, labels[f->label], "group ", f->message->name);
    } else {
        put(p, labels[f->label]);
        put_type(p, f);
        put_three(p, " ", f->name, "");
    }
    put_number(p, " = ", f->number);
    put_in_brackets(p, options_of_field(p, f));
    if (f->type != PB_GROUP) {
        put(p, ";\n");
        return;
    }
    open_block(p, "", "");
    put_members(p, f->message);
    close_block(p, "}\n");
}

/* Those of `fields` that are in `oneof` (or in none), and are groups or not. */
static void put_fields(struct printer *p, const struct pb_list *fields, const struct pb_oneof *oneof,
                       bool groups) {
    bool first = true;
    PB_EACH (const struct pb_field, f, *fields) {
        if (f->oneof != oneof || (f->type == PB_GROUP) != groups) continue;
        begin_part(p, first);
        first = false;
        put_field(p, f);
    }
}

static void put_oneofs(struct printer *p, const struct pb_message *m) {
    bool sorts = p->form == FORM_NORMALIZED;
    struct pb_list oneofs = sorts ? (struct pb_list){0} : m->oneofs;
    bool *seen = sorts && m->oneofs.count ? pb_new(&p->lists, (size_t)m->oneofs.count) : NULL;
    PB_EACH (const struct pb_field, f, m->by_number)
        if (seen && f->oneof && !seen[f->oneof->index]) {
            seen[f->oneof->index] = true;
            pb_push(&p->lists, &oneofs, f->oneof);
        }
    begin_part(p, oneofs.count);
    PB_EACH (const struct pb_oneof, o, oneofs) {
        struct pb_list fields = sorted_if(p, sorts, &o->fields, pb_fields_by_number);
        open_block(p, "oneof ", o->name);
        put_option_lines(p, o->options, true);
        put_fields(p, &fields, o, false);
        put_fields(p, &fields, o, true);
        close_block(p, "}\n");
    }
}

static void put_extensions(struct printer *p, const struct pb_message *m) {
    struct pb_list list = sorted_if(p, p->plain, &m->extensions, pb_fields_by_extendee);
    const struct pb_field *before = NULL;
    begin_part(p, list.count);
    PB_EACH (const struct pb_field, f, list) {
        if (!before || (p->plain ? before->extendee != f->extendee : !f->continues)) {
            if (before) close_block(p, "}\n");
            put(p, "extend ");
            put_type_name(p, f->extendee_name, f->extendee->full_name);
            open_block(p, "", "");
            put(p, "\n");
        }
        put_field(p, before = f);
    }
    if (before) close_block(p, "}\n");
}

static void put_types(struct printer *p, const struct pb_message *m) {
    bool any = m->enums.count;
    PB_EACH (const struct pb_message, nested, m->messages) any |= !is_hidden(p, nested);
    begin_part(p, any);
    PB_EACH (const struct pb_message, nested, m->messages) {
        if (is_hidden(p, nested)) continue;
        put_visibility(p, nested->visibility);
        open_block(p, "message ", nested->name);
        put_members(p, nested);
        close_block(p, "}\n");
    }
    PB_EACH (const struct pb_enum, e, m->enums) put_enum(p, e);
}

static void put_members(struct printer *p, const struct pb_message *m) {
    const struct pb_list *fields = p->form == FORM_NORMALIZED ? &m->by_number : &m->fields;
    put_ranges(p, &m->reserved, PB_NUMBER_MAX);
    put_option_lines(p, m->options, true);
    put_fields(p, fields, NULL, false);
    put_oneofs(p, m);
    put_fields(p, fields, NULL, true);
    put_ranges(p, &m->extension_ranges, PB_NUMBER_MAX);
    put_extensions(p, m);
    put_types(p, m);
}

/* ---- the file ---- */

static void put_argument(struct printer *p, const char *before, const struct pb_argument *a) {
    put_three(p, before, "(", a->streams ? "stream " : "");
    put_type_name(p, a->type_name, a->message->full_name);
    put(p, ")");
}

static void put_service(struct printer *p, const struct pb_service *s) {
    open_block(p, "service ", s->name);
    put_option_lines(p, s->options, true);
    begin_part(p, s->methods.count);
    PB_EACH (const struct pb_method, m, s->methods) {
        put_three(p, "rpc ", m->name, "");
        put_argument(p, " ", &m->input);
        put_argument(p, " returns ", &m->output);
        if (options_of(p, m->options).count) {
            open_block(p, "", "");
            put_option_lines(p, m->options, true);
            close_block(p, "}");
        }
        put(p, ";\n");
    }
    close_block(p, "}\n");
}

static void put_imports(struct printer *p) {
    static const char kinds[][8] = {"", "public ", "weak ", "option "};
    struct pb_list list = sorted_if(p, p->plain, &p->file->imports, pb_by_name);
    begin_part(p, list.count);
    for (enum pb_import_kind kind = PB_PRIVATE; kind <= PB_FOR_OPTIONS; kind++)
        PB_EACH (const struct pb_import, i, list) {
            if (i->kind != kind) continue;
            put_three(p, "import ", kinds[kind], "");
            put_quoted(p, i->name, strlen(i->name));
            put(p, ";\n");
        }
}

void pb_print(const struct pb_file *file, enum schema_form form, struct strbuf *out) {
    struct arena arena;
    struct schema_problem why;
    arena_init(&arena, PB_MEMORY_MAX);
    struct printer printer = {out,
                              out->len,
                              file,
                              form,
                              form != FORM_CANONICAL,
                              .lists = {.arena = &arena, .why = &why}},
                   *p = &printer;
    const struct pb_message *top = &file->top;
    if (p->plain ? file->edition != PB_PROTO2 : file->names_syntax)
        put_three(p, file->edition >= PB_2023 ? "edition = \"" : "syntax = \"",
                  pb_edition_name(file->edition), "\";\n");
    if (*top->full_name) put_three(p, "package ", top->full_name, ";\n");
    put_imports(p);
    put_option_lines(p, top->options, true);
    put_types(p, top);
    put_extensions(p, top);
    begin_part(p, file->services.count);
    PB_EACH (const struct pb_service, s, file->services) put_service(p, s);
    if (p->lists.err) out->failed = true;
    arena_free(&arena);
}
