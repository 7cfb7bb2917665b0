/* Prepared statements, of the protocol and of PREPARE. Tables change their columns by themselves, and a plan
 * belongs to one snapshot, so only the tree is kept, and each use compiles it again. */
#ifndef OTTLA_SERVICES_SQL_SESSION_PREPARED_H
#define OTTLA_SERVICES_SQL_SESSION_PREPARED_H

#include "services/sql/session/portal.h"

struct sql_prepared {
    char name[SQL_NAME_SIZE];
    struct sql_script *script;
    struct sql_statement statement;
    struct arena arena;
    size_t bytes;
    struct sql_parameters parameters; /* without values */
    /* The types of all parameters, as PostgreSQL would infer them; NULL: the same. */
    const uint32_t *guessed_types;
    struct sql_description rows;
    bool keeps_rows; /* the client may rely on these columns */
};

/* Keeps the statement of a portal that has been analyzed. */
int sql_prepared_add(const struct sql_portal *portal, const char *name, struct sql_error *error);
/* NULL after an error. */
struct sql_prepared *sql_prepared_find(const struct sql_session *session, const char *name,
                                       struct sql_error *error);
void sql_prepared_drop(struct sql_session *session, const char *name);
/* All but the unnamed one. */
void sql_prepared_drop_all(struct sql_session *session);
/* An analyzed portal. The caller releases *out, also after an error. */
int sql_prepared_open(struct sql_session *session, const struct sql_prepared *prepared,
                      struct sql_portal **out, struct sql_error *error);
/* Computes the arguments of an EXECUTE, and passes them to its inner portal. */
int sql_prepared_pass_arguments(struct sql_portal *portal, struct sql_error *error);

/* A parameter without a type is numeric if it is inserted into a guessed int8 or float8 column, so that no
 * digit is lost. But clients with static types send such a parameter only in the column's own binary format.
 * So Describe gives the column's type, except to drivers that would cut a value down to it. */
const uint32_t *sql_prepared_describe_parameters(struct sql_session *session,
                                                 const struct sql_prepared *prepared);
/* The type in which the client has sent these bytes of a binary parameter. */
uint32_t sql_prepared_binary_type(const struct sql_session *session, const struct sql_prepared *prepared,
                                  int index, struct kstr bytes);

#endif
