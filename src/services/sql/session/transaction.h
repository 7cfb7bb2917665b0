/* A session's transaction: the rows that it has inserted, its changes of the catalog, its settings, and the
 * life of its portals.
 *
 *   IDLE → IMPLICIT    any statement; it ends with the simple query, or at Sync
 *   IMPLICIT → BLOCK   BEGIN
 *   BLOCK → FAILED     an error; ROLLBACK TO leads back, COMMIT and ROLLBACK to IDLE */
#ifndef OTTLA_SERVICES_SQL_SESSION_TRANSACTION_H
#define OTTLA_SERVICES_SQL_SESSION_TRANSACTION_H

#include "base/json/value.h"
#include "base/vec.h"
#include "services/sql/session/settings.h"

struct sql_session;

enum sql_transaction_state { SQL_IDLE, SQL_IMPLICIT, SQL_IN_BLOCK, SQL_FAILED };

struct sql_savepoint {
    char name[SQL_NAME_SIZE];
    int64_t rows_mark, portals_made;
    int objects_mark;
    struct sql_setting_values *settings, *lasting;
};

struct sql_transaction {
    enum sql_transaction_state state;
    int64_t began_us;
    VEC(struct sql_savepoint) savepoints; /* the first one is the beginning, and has no name */
    struct sql_setting_values *lasting;   /* the settings without those of SET LOCAL */
    bool is_of_script; /* a simple query of several statements runs, which counts as a block */
    bool has_queried, has_read_topics, has_written;
};

/* Begins an implicit one if there is none. */
void sql_transaction_ensure(struct sql_session *session);
/* Commits an implicit one. */
int sql_transaction_finish(struct sql_session *session, struct sql_error *error);
/* After an error. */
void sql_transaction_abort(struct sql_session *session);
void sql_transaction_roll_back(struct sql_session *session);
bool sql_transaction_is_block(const struct sql_session *session);
/* Is its level REPEATABLE READ or SERIALIZABLE? */
bool sql_transaction_repeats_reads(const struct sql_session *session);

/* Before any change: fails if the server or the transaction is read-only. command: "INSERT". */
int sql_transaction_check_writable(const struct sql_session *session, const char *command,
                                   struct sql_error *error);
/* Before a statement reads topics, and before one writes: fail if the transaction's modes do not allow it. */
int sql_transaction_note_read(struct sql_session *session, struct sql_error *error);
int sql_transaction_note_write(struct sql_session *session, const char *command, struct sql_error *error);

/* Changes a setting, until the transaction ends if is_local. text NULL: to its initial value. */
int sql_transaction_set(struct sql_session *session, const char *name, const char *text, bool is_local,
                        struct sql_error *error);
/* modes: the list after BEGIN or SET TRANSACTION. prefix: "", or "default_" for later transactions. */
int sql_transaction_set_modes(struct sql_session *session, const struct jvalue *modes, const char *prefix,
                              bool is_local, struct sql_error *error);

#endif
