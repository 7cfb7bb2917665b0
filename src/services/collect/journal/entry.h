/* Turns an entry of the journal into JSON. One owner, one thread. */
#ifndef OTTLA_SERVICES_COLLECT_JOURNAL_ENTRY_H
#define OTTLA_SERVICES_COLLECT_JOURNAL_ENTRY_H

#include "base/json/json.h"
#include "base/vec.h"
#include "services/collect/journal/libsystemd.h"

/* Bytes of one field, and of all. A field may hold a core dump. */
enum { JOURNAL_FIELD_MAX = 1 << 20, JOURNAL_ENTRY_MAX = 4 << 20 };

struct journal_field {
    int32_t at, name_len, value_len; /* "NAME=value" in the entry's bytes */
    bool is_written;
};

/* It is used again for each entry. */
struct journal_entry {
    struct json json;
    bool is_truncated; /* something was too large, or could not be read */

    /* private */
    struct strbuf bytes;
    VEC(struct journal_field) fields;
};

void journal_entry_init(struct journal_entry *entry);
void journal_entry_free(struct journal_entry *entry);
/* Reads the journal's current entry into entry->json. 0 or OE_NOMEM. */
int journal_entry_read(struct journal_entry *entry, const struct libsystemd *sd, struct sd_journal *journal);

#endif
