/* The user's own objects, as opposed to records with a key and a value: how to tell them apart in JSON, and
 * how an object becomes a record. One thread. */
#ifndef OTTLA_CLI_RECORDS_PRODUCE_OBJECT_H
#define OTTLA_CLI_RECORDS_PRODUCE_OBJECT_H

#include "cli/records/produce.h"
#include "cli/records/produce_json.h"
#include "data/formats/outline.h"

/* What the topic expects. */
struct object_target {
    const char *key_column;   /* NULL: objects give no key */
    int32_t key_id, value_id; /* schema ids; 0: there is none */
    struct schema_outline key, value;
};

/* The name of the first member that a record does not have, borrowed from the object; or NULL. */
const char *object_unknown_member(const struct jvalue *object);
/* Has it such a member, and nothing that shows it to be a record nevertheless? */
bool object_is_users_own(const struct jvalue *object);
/* Is the file's first object one of the user's own? It looks ahead, and rewinds. */
bool object_begins_file(struct lines *lines, struct produce_record *scratch);

/* Fills in a record that has been reset, from the reader's last value. READ_OK or READ_BAD_RECORD. */
enum read_result object_take(const struct object_target *target, const struct json_reader *reader,
                             struct produce_record *r);
/* Completes a record whose `bytes` have the object's JSON and nothing else. key: may be NULL. */
enum read_result object_finish(const struct object_target *target, const struct jvalue *key,
                               struct lines *lines, struct produce_record *r);

#endif
