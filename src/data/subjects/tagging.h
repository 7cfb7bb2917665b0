/* The tags of records and fields (data/formats/tags.h) in the registry's requests and answers. No I/O; any
 * thread. A function that returns false has refused the answer. */
#ifndef OTTLA_DATA_SUBJECTS_TAGGING_H
#define OTTLA_DATA_SUBJECTS_TAGGING_H

#include "base/json/value.h"
#include "data/subjects/decide.h"

/* Reads the members of that name into d->tags: [{"schemaEntity":{"entityPath":…,"entityType":…},"tags":[…]}].
 * The draft borrows from the body and from `memory`, here and below. */
bool tagging_read(struct registry_draft *d, const struct jvalue *body, const char *to_add,
                  const char *to_remove, struct arena *memory, struct registry_answer *a);
/* The draft of a new version that is v with other tags, metadata or rules, as POST …/tags asks for it. */
bool tagging_draft(struct registry_draft *d, const struct registry_version *v, const struct jvalue *body,
                   struct arena *memory, struct registry_answer *a);
/* Writes the member "schemaTags" with all that has one of the wanted tags, or any if "*" is among them. */
bool tagging_put_found(struct json *j, const struct schema *s, const struct jvalue *wanted,
                       struct registry_answer *a);

#endif
