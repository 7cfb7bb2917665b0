/* Turns an entry of the journal into JSON. One owner, one thread. */
#ifndef OTTLA_SERVICES_COLLECT_JOURNALD_ENTRY_H
#define OTTLA_SERVICES_COLLECT_JOURNALD_ENTRY_H

#include "base/json/json.h"
#include "base/vec.h"
#include "services/collect/journald/libsystemd.h"

/* Bytes of one field, and of all. A field may hold a core dump. */
enum { JOURNALD_FIELD_MAX = 1 << 20, JOURNALD_ENTRY_MAX = 4 << 20 };

struct journald_field {
    int32_t at, name_len, value_len; /* "NAME=value" in the entry's bytes */
    bool is_written;
};

/* It is used again for each entry. */
struct journald_entry {
    struct json json;
    bool is_truncated; /* something was too large, or could not be read */

    /* private */
    struct strbuf bytes;
    VEC(struct journald_field) fields;
};

void journald_entry_init(struct journald_entry *entry);
void journald_entry_free(struct journald_entry *entry);
/* Reads the journal's current entry into entry->json. 0 or OE_NOMEM. */
int journald_entry_read(struct journald_entry *entry, const struct libsystemd *sd,
                        struct sd_journal *journal);

#endif
