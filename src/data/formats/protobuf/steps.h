/* The steps from a schema's text to a linked file, and what is done with one. Failures of the steps are
 * in pb_build; the other functions are those of data/formats/format.h. */
#ifndef OTTLA_DATA_FORMATS_PROTOBUF_STEPS_H
#define OTTLA_DATA_FORMATS_PROTOBUF_STEPS_H

#include "data/formats/format.h"
#include "data/formats/protobuf/model.h"
#include "data/formats/protobuf/wire.h"
#include "data/formats/resolver.h"

/* One of these two fills in what the file says. */
void pb_parse_text(struct pb_build *b, const char *text, size_t len);
void pb_read_descriptor(struct pb_build *b, struct pb_datum descriptor);
/* Finds what the names mean, and checks the language's rules. The imports have their files. */
void pb_link(struct pb_build *b);

/* All steps. On success *out has one holder. */
int pb_file_make(const struct schema_source *source, bool is_builtin, struct pb_file **out,
                 struct schema_problem *why);
/* A file that may be imported without a reference. It is parsed when it is first asked for, by any thread,
 * and stays for good. OE_NOTFOUND leaves `why` alone. */
int pb_builtin(const char *path, struct pb_file **out, struct schema_problem *why);
/* A type of any of those files, or NULL. Confluent's registry has let schemas use them without an import. */
const struct pb_symbol *pb_builtin_type(const char *full_name);

/* FORM_CANONICAL, FORM_NORMALIZED or FORM_MEANING */
void pb_print(const struct pb_file *file, enum schema_form form, struct strbuf *out);
/* Appends the FileDescriptorProto. */
void pb_write_descriptor(const struct pb_file *file, struct strbuf *out);
bool pb_reads(const struct schema *reader, const struct schema *writer, const struct schema_conflicts *to);

/* `file` is the schema; m is in it or in one of its imports. */
int pb_check(const struct pb_file *file, const struct pb_message *m, struct pb_datum data,
             struct schema_problem *why);
int pb_decode(const struct pb_file *file, const struct pb_message *m, struct pb_datum data,
              enum json_style style, const struct field_set *wanted, struct strbuf *out,
              struct schema_problem *why);
int pb_encode(const struct pb_file *file, const struct pb_message *m, const struct schema_data *json,
              struct strbuf *out, struct schema_problem *why);

/* A message by which pb_decode shows the writer's data as the reader sees it. It lives with the resolver. */
const struct pb_message *pb_match(struct schema_resolver *resolver, const struct pb_message *writer,
                                  const struct pb_message *reader);

#endif
