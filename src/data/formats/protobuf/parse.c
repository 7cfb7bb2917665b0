/* Reads the text of a .proto file by recursive descent: proto2, proto3, and the editions 2023 and 2024. It
 * checks only the grammar. Rules that a descriptor can break, too, are in link.c and rules.c. */
#include "base/err.h"
#include "data/formats/protobuf/steps.h"
#include "data/formats/protobuf/token.h"

/* Whether another statement follows within braces; takes the closing one. */
static bool in_block(struct pb_tokens *t) {
    while (pb_take(t, ";")) {}
    if (t->kind == PB_TOKEN_END) pb_expected(t, "'}'");
    return !t->b->err && !pb_take(t, "}");
}

/* ---- options ---- */

/* Such as "(a.b).c", or within braces "[a.b]" and "[host/a.b]". */
static const char *option_name(struct pb_tokens *t, bool in_braces) {
    struct strbuf name;
    strbuf_init(&name, PB_NAME_MAX + 3);
    if (in_braces && pb_take(t, "[")) {
        strbuf_addf(&name, "[%s", pb_expect_path(t, "an extension's name"));
        while (pb_take(t, "/")) strbuf_addf(&name, "/%s", pb_expect_path(t, "a type's name"));
        pb_expect(t, "]");
        strbuf_adds(&name, "]");
    } else {
        do {
            if (name.len) strbuf_adds(&name, ".");
            if (pb_take(t, "(")) {
                strbuf_addf(&name, "(%s)", pb_expect_path(t, "an extension's name"));
                pb_expect(t, ")");
            } else {
                strbuf_adds(&name, pb_expect_name(t, "an option's name"));
            }
        } while (pb_take(t, "."));
    }
    if (!strbuf_ok(&name)) pb_fail_here(t, OE_LIMIT, "the option's name has over 4096 bytes");
    const char *copy = pb_copy(t->b, name.s, name.len);
    strbuf_free(&name);
    return copy;
}

static void option_value(struct pb_tokens *t, struct pb_value *v, int depth) {
    const char *closing = pb_take(t, "{") ? "}" : pb_take(t, "<") ? ">" : NULL;
    struct pb_value *item;
    if (closing) {
        v->kind = PB_BRACES;
        if (depth == PB_OPTION_DEPTH_MAX)
            pb_fail_here(t, OE_LIMIT, "the option is nested over 64 levels deep");
        while (!pb_take(t, closing) && (item = pb_add(t->b, &v->items, sizeof *item))) {
            item->name = option_name(t, true);
            if (!pb_take(t, ":") && !pb_sees(t, "{") && !pb_sees(t, "<") && !pb_sees(t, "["))
                pb_expected(t, "':'");
            option_value(t, item, depth + 1);
            if (!pb_take(t, ",")) pb_take(t, ";");
        }
    } else if (v->name && pb_take(t, "[")) {
        v->kind = PB_BRACKETS;
        while (!pb_take(t, "]") && (item = pb_add(t->b, &v->items, sizeof *item))) {
            option_value(t, item, depth);
            if (!pb_sees(t, "]")) pb_expect(t, ",");
        }
    } else {
        pb_expect_literal(t, v);
    }
}

static void option(struct pb_tokens *t, struct pb_options **options) {
    if (!*options && !(*options = pb_new(t->b, sizeof **options))) return;
    struct pb_value *v = pb_add(t->b, &(*options)->written, sizeof *v);
    if (!v) return;
    v->name = option_name(t, false);
    pb_expect(t, "=");
    option_value(t, v, 0);
}

static bool took_option(struct pb_tokens *t, struct pb_options **options) {
    if (!pb_take(t, "option")) return false;
    option(t, options);
    pb_expect(t, ";");
    return true;
}

/* f: the field that they belong to, or NULL. Its default and json_name only look like options. */
static void options_in_brackets(struct pb_tokens *t, struct pb_options **options, struct pb_field *f) {
    if (!pb_take(t, "[")) return;
    do {
        if (f &&
            (pb_sees(t, "default") ? f->default_value != NULL : pb_sees(t, "json_name") && f->names_json)) {
            pb_fail_here(t, OE_MALFORMED, "the field has this option already");
        } else if (f && pb_take(t, "default")) {
            pb_expect(t, "=");
            if ((f->default_value = pb_new(t->b, sizeof *f->default_value)))
                pb_expect_literal(t, f->default_value);
        } else if (f && pb_take(t, "json_name")) {
            pb_expect(t, "=");
            f->json_name = pb_expect_string(t, "a string");
            f->names_json = true;
        } else {
            option(t, options);
        }
    } while (pb_take(t, ","));
    pb_expect(t, "]");
}

/* ---- types ---- */

static void ranges(struct pb_tokens *t, struct pb_list *list, int32_t least, int32_t most,
                   bool for_extensions) {
    int32_t first = list->count;
    do {
        struct pb_range *r = pb_add(t->b, list, sizeof *r);
        if (!r) return;
        r->continues = list->count > first + 1;
        r->for_extensions = for_extensions;
        if (!for_extensions && t->kind == PB_TOKEN_STRING) {
            r->name = pb_expect_string(t, "a name");
        } else if (!for_extensions && t->kind == PB_TOKEN_NAME && t->b->file->edition >= PB_2023) {
            r->name = pb_expect_name(t, "a name");
        } else {
            r->from = r->to = pb_expect_integer(t, "a number", least, most);
            if ((r->says_to = pb_take(t, "to")))
                r->to = pb_take(t, "max") ? most : pb_expect_integer(t, "a number", r->from, most);
        }
    } while (pb_take(t, ","));
    struct pb_options *options = NULL;
    if (for_extensions) options_in_brackets(t, &options, NULL);
    for (int32_t i = first; i < list->count; i++) ((struct pb_range *)list->at[i])->options = options;
    pb_expect(t, ";");
}

static void enumeration(struct pb_tokens *t, struct pb_message *scope, enum pb_visibility visibility) {
    struct pb_enum *e = pb_add(t->b, &scope->enums, sizeof *e);
    if (!e) return;
    e->visibility = visibility;
    e->name = pb_expect_name(t, "the enum's name");
    pb_expect(t, "{");
    while (in_block(t)) {
        bool is_constant = pb_sees_next(t, "=");
        if (!is_constant && took_option(t, &e->options)) continue;
        if (!is_constant && pb_take(t, "reserved")) {
            ranges(t, &e->reserved, INT32_MIN, INT32_MAX, false);
            continue;
        }
        struct pb_constant *c = pb_add(t->b, &e->constants, sizeof *c);
        if (!c) return;
        c->name = pb_expect_name(t, "a constant's name");
        pb_expect(t, "=");
        c->number = pb_expect_integer(t, "a number", INT32_MIN, INT32_MAX);
        options_in_brackets(t, &c->options, NULL);
        pb_expect(t, ";");
    }
}

static void field_type(struct pb_tokens *t, struct pb_field *f) {
    for (enum pb_type type = PB_DOUBLE; type < PB_TYPES; type++)
        if (type != PB_GROUP && type != PB_MESSAGE && type != PB_ENUM && pb_take(t, pb_type_name(type))) {
            f->type = type;
            return;
        }
    f->type_name = pb_expect_path(t, "a field's type");
}

/* The type that a map or group declares. */
static struct pb_message *implied_type(struct pb_build *b, struct pb_message *scope, struct pb_field *f) {
    struct pb_message *m = f->message = pb_add_message(b, scope);
    if (!m) return NULL;
    m->implied = true;
    m->owner = f;
    return m;
}

static void map_types(struct pb_tokens *t, struct pb_message *entry) {
    entry->is_map_entry = true;
    for (int32_t number = 1; number <= 2; number++) {
        struct pb_field *f = pb_add(t->b, &entry->fields, sizeof *f);
        if (!f) return;
        *f = (struct pb_field){.name = number == 1 ? "key" : "value", .number = number};
        pb_expect(t, number == 1 ? "<" : ",");
        field_type(t, f);
    }
    pb_expect(t, ">");
}

static void message_body(struct pb_tokens *t, struct pb_message *m);

/* f is new, and has its oneof or extendee. */
static void field(struct pb_tokens *t, struct pb_message *scope, struct pb_field *f) {
    f->label = pb_take(t, "optional")   ? PB_OPTIONAL
               : pb_take(t, "required") ? PB_REQUIRED
               : pb_take(t, "repeated") ? PB_REPEATED
                                        : PB_NO_LABEL;
    if (pb_sees(t, "map") && pb_sees_next(t, "<")) {
        if (f->label || f->oneof || f->extendee_name)
            pb_fail_here(t, OE_MALFORMED, "a map cannot have a label, be in a oneof or be an extension");
        pb_advance(t);
        if (!implied_type(t->b, scope, f)) return;
        f->type = PB_MESSAGE;
        f->label = PB_REPEATED;
        map_types(t, f->message);
    } else if (!f->label && !f->oneof && t->b->file->edition == PB_PROTO2) {
        pb_expected(t, "'optional', 'required' or 'repeated' (the syntax is proto2)");
    } else if (pb_take(t, "group")) {
        if (!implied_type(t->b, scope, f)) return;
        f->type = PB_GROUP;
    } else {
        field_type(t, f);
    }
    f->name = pb_expect_name(t, "the field's name");
    pb_expect(t, "=");
    f->number = pb_expect_integer(t, "a field number", 1, PB_NUMBER_MAX);
    options_in_brackets(t, &f->options, f);
    if (f->type == PB_GROUP) {
        f->message->name = f->name;
        f->name = pb_lower_case(t->b, f->name);
        message_body(t, f->message);
        return;
    }
    if (f->message) f->message->name = pb_camel_case(t->b, f->name, true);
    pb_expect(t, ";");
}

static void oneof(struct pb_tokens *t, struct pb_message *m) {
    struct pb_oneof *o = pb_add(t->b, &m->oneofs, sizeof *o);
    if (!o) return;
    o->name = pb_expect_name(t, "the oneof's name");
    pb_expect(t, "{");
    while (in_block(t)) {
        if (took_option(t, &o->options)) continue;
        struct pb_field *f = pb_add(t->b, &m->fields, sizeof *f);
        if (!f) return;
        f->oneof = o;
        pb_push(t->b, &o->fields, f);
        field(t, m, f);
    }
}

static void extend(struct pb_tokens *t, struct pb_message *scope) {
    const char *extendee = pb_expect_path(t, "a message's name");
    pb_expect(t, "{");
    for (bool continues = false; in_block(t); continues = true) {
        struct pb_field *f = pb_add(t->b, &scope->extensions, sizeof *f);
        if (!f) return;
        f->extendee_name = extendee;
        f->continues = continues;
        field(t, scope, f);
    }
}

/* What both a file and a message can hold. */
static bool took_declaration(struct pb_tokens *t, struct pb_message *scope) {
    enum pb_visibility visibility = pb_sees(t, "export")  ? PB_EXPORT
                                    : pb_sees(t, "local") ? PB_LOCAL
                                                          : PB_USUAL;
    if (visibility && t->b->file->edition >= PB_2024 &&
        (pb_sees_next(t, "message") || pb_sees_next(t, "enum")))
        pb_advance(t);
    if (pb_take(t, "message")) {
        struct pb_message *m = pb_add_message(t->b, scope);
        if (!m) return true;
        m->visibility = visibility;
        m->name = pb_expect_name(t, "the message's name");
        message_body(t, m);
    } else if (pb_take(t, "enum")) {
        enumeration(t, scope, visibility);
    } else if (pb_take(t, "extend")) {
        extend(t, scope);
    } else {
        return took_option(t, &scope->options);
    }
    return true;
}

static void message_body(struct pb_tokens *t, struct pb_message *m) {
    pb_expect(t, "{");
    while (in_block(t)) {
        if (pb_take(t, "oneof")) {
            oneof(t, m);
        } else if (pb_take(t, "reserved")) {
            ranges(t, &m->reserved, 1, PB_NUMBER_MAX, false);
        } else if (pb_take(t, "extensions")) {
            ranges(t, &m->extension_ranges, 1, PB_NUMBER_MAX, true);
        } else if (!took_declaration(t, m)) {
            struct pb_field *f = pb_add(t->b, &m->fields, sizeof *f);
            if (f) field(t, m, f);
        }
    }
}

/* ---- the file ---- */

static void argument(struct pb_tokens *t, struct pb_argument *a) {
    pb_expect(t, "(");
    a->streams = pb_take(t, "stream");
    a->type_name = pb_expect_path(t, "a message's name");
    pb_expect(t, ")");
}

static void service(struct pb_tokens *t) {
    struct pb_service *s = pb_add(t->b, &t->b->file->services, sizeof *s);
    if (!s) return;
    s->name = pb_expect_name(t, "the service's name");
    pb_expect(t, "{");
    while (in_block(t)) {
        if (took_option(t, &s->options)) continue;
        struct pb_method *m = pb_add(t->b, &s->methods, sizeof *m);
        if (!m) return;
        pb_expect(t, "rpc");
        m->name = pb_expect_name(t, "the method's name");
        argument(t, &m->input);
        pb_expect(t, "returns");
        argument(t, &m->output);
        if (!pb_take(t, "{"))
            pb_expect(t, ";");
        else
            while (in_block(t))
                if (!took_option(t, &m->options)) pb_expected(t, "'option'");
    }
}

static void import(struct pb_tokens *t) {
    struct pb_import *i = pb_add(t->b, &t->b->file->imports, sizeof *i);
    if (!i) return;
    i->kind = pb_take(t, "public")                                     ? PB_PUBLIC
              : pb_take(t, "weak")                                     ? PB_WEAK
              : t->b->file->edition >= PB_2024 && pb_take(t, "option") ? PB_FOR_OPTIONS
                                                                       : PB_PRIVATE;
    i->name = pb_expect_string(t, "a file's name in quotes");
    pb_expect(t, ";");
}

static void syntax(struct pb_tokens *t, struct pb_file *file) {
    bool is_edition = pb_take(t, "edition");
    if (!is_edition && !pb_take(t, "syntax")) return;
    file->names_syntax = true;
    pb_expect(t, "=");
    const char *name = pb_expect_string(t, "a string");
    enum pb_edition first = is_edition ? PB_2023 : PB_PROTO2;
    file->edition = strcmp(name, pb_edition_name(first)) ? first + 1 : first;
    if (strcmp(name, pb_edition_name(file->edition)))
        pb_fail_here(t, OE_MALFORMED,
                     is_edition ? "the edition must be \"2023\" or \"2024\""
                                : "the syntax must be \"proto2\" or \"proto3\"");
    pb_expect(t, ";");
}

void pb_parse_text(struct pb_build *b, const char *text, size_t len) {
    struct pb_tokens tokens, *t = &tokens;
    struct pb_message *top = &b->file->top;
    pb_tokens_open(t, b, text, len);
    syntax(t, b->file);
    while (t->kind != PB_TOKEN_END && !b->err) {
        if (pb_take(t, "import")) {
            import(t);
        } else if (pb_take(t, "service")) {
            service(t);
        } else if (!*top->full_name && pb_take(t, "package")) {
            if (pb_sees(t, ".")) pb_expected(t, "the package's name");
            top->full_name = pb_expect_path(t, "the package's name");
            pb_expect(t, ";");
        } else if (!pb_take(t, ";") && !took_declaration(t, top)) {
            pb_expected(t, "'message', 'enum', 'service', 'extend', 'import' or 'option'");
        }
    }
    pb_tokens_close(t);
}
