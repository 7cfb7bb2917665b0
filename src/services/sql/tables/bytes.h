/* Keys, values and headers are bytes, and their columns are text. Bytes that are UTF-8 without a NUL are
 * themselves. All others are written as PostgreSQL writes a bytea, \x and hex digits, so `_key::bytea` has
 * them back. A text that happens to be such a form is written in that way, too.
 *
 * So each text stands for exactly one string of bytes: different keys stay different, and what is selected
 * can be inserted again. Pure. */
#ifndef OTTLA_SERVICES_SQL_TABLES_BYTES_H
#define OTTLA_SERVICES_SQL_TABLES_BYTES_H

#include "base/arena.h"
#include "base/kstr.h"

/* *out borrows from the argument or the arena. false: the arena is full. */
bool sql_text_of_bytes(struct kstr bytes, struct arena *arena, struct kstr *out);
bool sql_bytes_of_text(struct kstr text, struct arena *arena, struct kstr *out);

#endif
