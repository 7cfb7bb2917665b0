/* `SELECT *, …` into a topic. The columns of `*` are only the fields that a sample has found, so the fields
 * are taken from the record itself. Pure. */
#ifndef OTTLA_SERVICES_SQL_CONTINUOUS_STAR_H
#define OTTLA_SERVICES_SQL_CONTINUOUS_STAR_H

#include "base/hashmap.h"
#include "base/strbuf.h"
#include "services/sql/tables/members.h"

/* Makes a padded text of a _value, whose members are the fields that the decoder finds. false: the arena is
 * full. */
bool sql_star_read(struct kstr value, bool has_envelopes, struct arena *arena, struct kstr *out);
/* Appends an object with the members of `record`, each as it is written, and then those of `added`. `names`
 * are those of `added`, which replace the record's. Both texts are padded. false: the record is no JSON
 * object. */
bool sql_star_merge(struct kstr record, struct kstr added, const struct hashmap *names, struct strbuf *out);
/* Does the padded record have a member that is neither null nor among the names? Appends the first one's
 * name. */
bool sql_star_find_other(struct kstr record, const struct hashmap *names, struct strbuf *out);

#endif
