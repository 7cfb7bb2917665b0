/* The messages and fields of a Protobuf file. Their tags are a part of one option, which can be written in
 * several pieces. A change joins the pieces: (confluent.field_meta) = {doc: "a", tags: ["b"]}. */
#include <string.h>

#include "data/formats/protobuf/steps.h"
#include "data/formats/tagger.h"

struct walk {
    struct tagger *tagger;
    struct pb_build build;
};

/* What follows the option's name in a piece of it: "" or ".tags". NULL: it is another option. */
static const char *piece_of(const struct pb_value *v, const char *option) {
    const char *name = v->name + 1 + (v->name[0] && v->name[1] == '.');
    const char *wanted = option + 1;
    size_t len = strlen(wanted);
    if (*v->name != '(' || strncmp(name, wanted, len) != 0) return NULL;
    return name[len] || v->kind == PB_BRACES ? name + len : NULL;
}

/* The members of the option, from all its pieces; and the other options. */
static void split(struct walk *w, const struct pb_options *options, const char *option,
                  struct pb_list *members, struct pb_list *others) {
    PB_EACH (const struct pb_value, v, options->written) {
        const char *rest = piece_of(v, option);
        struct pb_value *member = rest && *rest ? pb_add(&w->build, members, sizeof *member) : NULL;
        if (member) *member = *v;
        if (member) member->name = rest + 1;
        if (!rest) pb_push(&w->build, others, v);
        if (!rest || *rest) continue;
        PB_EACH (const struct pb_value, item, v->items) pb_push(&w->build, members, item);
    }
}

static void add_tags(struct pb_build *b, struct pb_list *members, const struct schema_tag *tag) {
    struct pb_value *item, *list = tag ? pb_add(b, members, sizeof *list) : NULL;
    if (!list) return;
    *list = (struct pb_value){"tags", PB_BRACKETS};
    for (; tag && (item = pb_add(b, &list->items, sizeof *item)); tag = tag->next)
        *item = (struct pb_value){.kind = PB_QUOTED, .len = (uint32_t)strlen(tag->name), .text = tag->name};
}

static void visit(struct walk *w, unsigned place, struct pb_options **options) {
    const char *option = place & TAGGER_FIELD ? "(confluent.field_meta)" : "(confluent.message_meta)";
    struct pb_list members = {0}, others = {0}, kept = {0};
    struct schema_tag *tags = NULL, **last = &tags;
    if (*options) split(w, *options, option, &members, &others);
    PB_EACH (const struct pb_value, v, members) {
        if (strcmp(v->name, "tags") != 0) {
            pb_push(&w->build, &kept, v);
            continue;
        }
        if (v->text) last = tagger_append(w->tagger, last, v->text);
        PB_EACH (const struct pb_value, item, v->items)
            if (item->text) last = tagger_append(w->tagger, last, item->text);
    }
    if (!tagger_visit(w->tagger, place, &tags)) return;
    add_tags(&w->build, &kept, tags);
    struct pb_value *joined = kept.count ? pb_add(&w->build, &others, sizeof *joined) : NULL;
    if (joined) *joined = (struct pb_value){option, PB_BRACES, .items = kept};
    if ((*options = pb_new(&w->build, sizeof **options))) (*options)->written = others;
}

static void walk_scope(struct walk *w, const struct pb_message *scope) {
    struct tagger *t = w->tagger;
    size_t before = t->path.len;
    PB_EACH (struct pb_field, f, scope->fields) {
        tagger_enter(t, f->name);
        visit(w, TAGGER_FIELD, &f->options);
        tagger_leave(t, before);
        if (!f->oneof) continue;
        tagger_enter(t, f->oneof->name);
        tagger_enter(t, f->name);
        visit(w, TAGGER_FIELD | TAGGER_ALIAS, &f->options);
        tagger_leave(t, before);
    }
    PB_EACH (struct pb_message, m, scope->messages) {
        if (m->implied && m->is_map_entry) continue;
        tagger_enter(t, m->name);
        visit(w, TAGGER_RECORD, &m->options);
        walk_scope(w, m);
        tagger_leave(t, before);
    }
}

int pb_walk_tags(struct tagger *t, const struct schema *s, const struct strbuf *text, struct strbuf *out,
                 struct schema_problem *why) {
    const struct pb_list *imports = &pb_file_of(s)->imports, *others = &pb_file_of(s)->unimported;
    struct schema_reference *references =
        tagger_new(t, ((size_t)imports->count + (size_t)others->count + 1) * sizeof *references);
    struct schema_source source = {SCHEMA_PROTOBUF, strbuf_str(text), text->len, references, .stored = true};
    struct pb_file *file;
    if (!references) return 0;
    PB_EACH (const struct pb_import, i, *imports)
        references[source.reference_count++] = (struct schema_reference){i->name, &i->file->schema};
    PB_EACH (const struct pb_import, i, *others)
        references[source.reference_count++] = (struct schema_reference){i->name, &i->file->schema};
    int err = pb_file_make(&source, false, &file, why);
    if (err) return err;
    struct walk w = {t, {&file->arena, file, why}};
    walk_scope(&w, &file->top);
    if (!w.build.err && out) pb_print(file, FORM_CANONICAL, out);
    schema_release(&file->schema);
    return w.build.err;
}
