/* What the parts of linking share: link.c, options.c and rules.c. */
#ifndef OTTLA_DATA_FORMATS_PROTOBUF_LINK_H
#define OTTLA_DATA_FORMATS_PROTOBUF_LINK_H

#include "base/hashmap.h"
#include "data/formats/protobuf/model.h"

struct pb_linker {
    struct pb_build *b;
    struct hashmap visible; /* full name → pb_symbol: the file's own, its imports', their public imports' */
    int64_t work;           /* bytes of names that may still be looked up */
};

/* The type, or the extension, that `name` means within `scope`; NULL if there is none. */
const struct pb_symbol *pb_resolve(struct pb_linker *l, const struct pb_message *scope, const char *name,
                                   bool extension);
/* Completes the options of everything in the file, whose types are resolved. */
void pb_link_options(struct pb_linker *l);
/* Whether options that are not yet linked have map_entry = true. */
bool pb_says_map_entry(const struct pb_options *options);

/* The rules for a map's entry, which must hold before any data is read, even an option's. */
void pb_check_map_entry(struct pb_build *b, const struct pb_message *m);
/* All other rules of the language, for a scope (but not the messages in it) and for the file's services. */
void pb_check_scope(struct pb_build *b, const struct pb_message *m);
void pb_check_services(struct pb_build *b);

#endif
