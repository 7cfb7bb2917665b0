/* Reads and writes the records that define connectors and queries. Their services own the formats:
 * services/connect/store/configs.h and services/sql/stored/queries.h.
 *
 * The record that pauses a held service says so in its note, with the state that the service had before:
 *
 *   {"held": "running", "link": "dr", "mirrored": true}
 *
 * So whoever pauses, resumes or deletes it by hand also ends the hold. No I/O. */
#ifndef OTTLA_CLIENT_SERVICE_COPY_RECORDS_H
#define OTTLA_CLIENT_SERVICE_COPY_RECORDS_H

#include "client/service_copy/service.h"
#include "client/state/table.h"

/* ---- connectors, in the topic of configurations ---- */

/* Adds all, or the one of this name, without topics and positions. They are not sorted. */
void connectors_load(struct service_list *services, const struct state_table *table, const char *name);
/* Has nobody changed, paused or resumed it in this cluster? */
bool connector_is_copied(const struct state_table *table, const char *name);

/* "a, b": the settings that have a mask in the place of a secret, in the services' arena. NULL: none. */
const char *connector_lacking_secrets(struct service_list *services, const struct state_table *table,
                                      const char *name);

/* Its state, or if it is held, a pause. */
void connector_add_state(struct state_batch *batch, const struct service_copy *connector);
/* Its settings. A secret that the table's connector of that name has is kept, unless it could now be sent
 * elsewhere. Returns the secrets that it then lacks, as connector_lacking_secrets does. */
const char *connector_add_settings(struct state_batch *batch, struct service_list *services,
                                   const struct service_copy *connector, const struct state_table *table);

/* ---- continuous queries ---- */

/* As for connectors. A query that has failed for good counts as paused. */
void queries_load(struct service_list *services, const struct state_table *table, const char *name);

/* A query's record, with what belongs to this cluster alone. */
struct query_record {
    const char *body, *signature;
    const char *token;                           /* the id of the one in its body; "": none */
    const char *latest_token, *latest_signature; /* those that it runs with */
    bool is_copied;                              /* nobody has changed it in this cluster */
};

/* false: the table has no query with this id. The texts are the services'. */
bool query_record_find(struct service_list *services, const struct state_table *table, const char *id,
                       struct query_record *record);
/* Its state, or if it is held, a pause. verb: for the audit log; "create", "pause" or "resume". */
void query_add(struct state_batch *batch, const struct service_copy *query, const char *body,
               const char *signature, const char *verb);

struct query_token {
    const char *id; /* "": none */
    int64_t issued_ms, expires_ms;
};

/* The body for a cluster in which its source has this id. NULL: it is no JSON object. */
const char *query_body_bind(struct service_list *services, const char *body, const struct uuid *source_id,
                            struct query_token token);
/* A member of the body that is a text, or else "". */
const char *query_body_text(struct service_list *services, const char *body, const char *member);

#endif
