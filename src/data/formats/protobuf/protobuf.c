/* Protobuf as a format of the registry. model.h describes a file, and steps.h what is done with one. */
#include "data/formats/protobuf/protobuf.h"

#include <stdlib.h>

#include "base/base64.h"
#include "base/err.h"
#include "base/hashmap.h"
#include "data/formats/protobuf/steps.h"

#define STAND_IN "google/protobuf/empty.proto" /* for an import that is missing */

static void free_file(struct schema *s) {
    struct pb_file *file = (struct pb_file *)s;
    PB_EACH (struct pb_import, i, file->imports)
        if (i->file) schema_release(&i->file->schema);
    PB_EACH (struct pb_import, i, file->unimported)
        if (i->file) schema_release(&i->file->schema);
    arena_free(&file->arena);
    free(file);
}

/* A descriptor begins with the tag of its name, package or types. No text in base64's alphabet is a schema,
 * except a comment, and "//" does not decode to such a tag. */
static void read_source(struct pb_build *b, const char *text, size_t len) {
    struct strbuf bytes;
    strbuf_init(&bytes, SCHEMA_TEXT_MAX);
    if (len && !base64_decode(text, len, &bytes) && strbuf_ok(&bytes) && bytes.len &&
        (*bytes.s & 0x87) == PB_LEN)
        pb_read_descriptor(b, (struct pb_datum){(const uint8_t *)bytes.s, bytes.len});
    else
        pb_parse_text(b, text, len);
    strbuf_free(&bytes);
}

/* As in Confluent's registry, an import may also name a reference of a reference. A built-in file is none: it
 * may stand in for a missing one. */
static void add_indirect_references(struct hashmap *files, const struct schema_source *source) {
    struct hashmap seen;
    hashmap_init(&seen, (uintptr_t)files);
    for (size_t r = 0; r < source->reference_count; r++) {
        const struct pb_list *reach = &pb_file_of(source->references[r].schema)->reach;
        for (int32_t at = 0; at < reach->count; at++) {
            struct pb_file *file = reach->at[at];
            if (hashmap_put(&seen, &reach->at[at], sizeof(void *), file)) continue;
            PB_EACH (struct pb_import, i, file->imports)
                if (!i->file->is_builtin && !hashmap_get(files, i->name, strlen(i->name)))
                    hashmap_put(files, i->name, strlen(i->name), i->file);
        }
    }
    hashmap_free(&seen);
}

/* Gives each import its file, and drops those that repeat an earlier one. Confluent's registry skips an
 * import that is missing, and looks for types in all references. So a stored file may do both. */
static void find_imports(struct pb_build *b, const struct schema_source *source) {
    struct hashmap files, done;
    hashmap_init(&files, (uintptr_t)b->file);
    hashmap_init(&done, (uintptr_t)b->file);
    for (size_t r = source->reference_count; r--;)
        hashmap_put(&files, source->references[r].name, strlen(source->references[r].name),
                    source->references[r].schema);
    struct pb_list all = b->file->imports;
    b->file->imports = (struct pb_list){0};
    bool has_indirect = false;
    PB_EACH (struct pb_import, i, all) {
        size_t len = strlen(i->name);
        if (b->err || hashmap_put(&done, i->name, len, i)) continue;
        struct pb_file *file = hashmap_get(&files, i->name, len);
        int err = file ? 0 : pb_builtin(i->name, &file, b->why);
        if (err == OE_NOTFOUND && !has_indirect) {
            add_indirect_references(&files, source);
            has_indirect = true;
            file = hashmap_get(&files, i->name, len);
        }
        if (!file && err == OE_NOTFOUND && source->stored) err = pb_builtin(STAND_IN, &file, b->why);
        if (file)
            pb_push(b, &b->file->imports, i);
        else if (err == OE_NOTFOUND)
            pb_invalid(
                b, "the import \"%.200s\" is missing: register that file, and add a reference with this name",
                i->name);
        else
            b->err = err;
        if (file && !b->err) i->file = (struct pb_file *)schema_hold(&file->schema);
    }
    for (size_t r = 0; b->file->sees_all && r < source->reference_count && !b->err; r++) {
        const struct schema_reference *reference = &source->references[r];
        size_t len = strlen(reference->name);
        if (hashmap_get(&done, reference->name, len)) continue;
        struct pb_import *i = pb_add(b, &b->file->unimported, sizeof *i);
        if (i && !b->err)
            *i = (struct pb_import){pb_copy(b, reference->name, len), PB_PRIVATE,
                                    (struct pb_file *)schema_hold(reference->schema)};
    }
    hashmap_free(&files);
    hashmap_free(&done);
}

static int make(const struct schema_source *source, bool is_builtin, bool sees_all, struct pb_file **out,
                struct schema_problem *why) {
    struct pb_file *file = malloc(sizeof *file);
    if (!file) return schema_refuse(why, OE_NOMEM, "out of memory");
    *file = (struct pb_file){.schema = {SCHEMA_PROTOBUF, 1},
                             .edition = PB_PROTO2,
                             .is_builtin = is_builtin,
                             .is_stored = source->stored,
                             .sees_all = sees_all,
                             .top = {.name = "", .full_name = "", .file = file}};
    arena_init(&file->arena, PB_MEMORY_MAX);
    struct pb_build b = {&file->arena, file, why, 0};
    read_source(&b, source->text, source->len);
    if (!b.err) find_imports(&b, source);
    if (!b.err) pb_link(&b);
    if (b.err)
        free_file(&file->schema);
    else
        *out = file;
    return b.err;
}

/* A stored file first gets only the names that a new one gets. Others could clash with its own, or hide those
 * that it meant when it was accepted. */
int pb_file_make(const struct schema_source *source, bool is_builtin, struct pb_file **out,
                 struct schema_problem *why) {
    int err = make(source, is_builtin, false, out, why);
    if (err != OE_MALFORMED || !source->stored || !source->reference_count) return err;
    return make(source, is_builtin, true, out, why);
}

static int parse(const struct schema_source *source, struct schema **out, struct schema_problem *why) {
    struct pb_file *file = NULL;
    int err = pb_file_make(source, false, &file, why);
    if (!err) *out = &file->schema;
    return err;
}

static size_t size(const struct schema *s) { return sizeof(struct pb_file) + pb_file_of(s)->arena.used; }

static void print(const struct schema *s, enum schema_form form, struct strbuf *out) {
    if (form != FORM_SERIALIZED) {
        pb_print(pb_file_of(s), form == FORM_RESOLVED ? FORM_CANONICAL : form, out);
        return;
    }
    struct strbuf bytes;
    strbuf_init(&bytes, out->limit < PB_MEMORY_MAX ? out->limit : PB_MEMORY_MAX);
    pb_write_descriptor(pb_file_of(s), &bytes);
    if (strbuf_ok(&bytes))
        base64_add(out, bytes.s, bytes.len);
    else
        out->failed = true;
    strbuf_free(&bytes);
}

static bool name(const struct schema *s, const struct message_indexes *message, struct strbuf *out) {
    const struct pb_message *m = pb_find_message(pb_file_of(s), message);
    if (m) strbuf_adds(out, m->full_name);
    return m;
}

static int no_message(const struct schema *s, struct schema_problem *why) {
    return schema_refuse(why, OE_MALFORMED, "%s",
                         pb_file_of(s)->top.messages.count
                             ? "the message indexes lead to no message of the schema"
                             : "the schema has no message");
}

static int check(const struct schema *s, const struct schema_data *data, struct schema_problem *why) {
    const struct pb_message *m = pb_find_message(pb_file_of(s), data->message);
    return m ? pb_check(pb_file_of(s), m, (struct pb_datum){data->bytes, data->len}, why)
             : no_message(s, why);
}

static int decode(const struct schema *s, const struct schema_data *data, enum json_style style,
                  const struct field_set *wanted, struct strbuf *out, struct schema_problem *why) {
    const struct pb_message *m = pb_find_message(pb_file_of(s), data->message);
    return m ? pb_decode(pb_file_of(s), m, (struct pb_datum){data->bytes, data->len}, style, wanted, out, why)
             : no_message(s, why);
}

static int encode(const struct schema *s, const struct schema_data *json, struct strbuf *out,
                  struct schema_problem *why) {
    const struct pb_message *m = pb_find_message(pb_file_of(s), json->message);
    return m ? pb_encode(pb_file_of(s), m, json, out, why) : no_message(s, why);
}

const struct format protobuf_format = {parse, free_file, size, print, pb_reads, name, check, decode, encode};
