/* The source's two connections, what it needs of the server, and its replication slot. Errors are those of
 * connection.h. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_SERVER_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_SERVER_H

#include "services/connect/connectors/postgres/source/settings.h"

struct cdc_server {
    const struct cdc_settings *settings;
    struct postgres catalog;     /* for short statements, beside the other one's long COPY */
    struct postgres replication; /* the snapshot, then the stream */
};

/* Connects, and checks the version, wal_level and the right to replicate. Close it after an error too. */
int cdc_server_open(struct cdc_server *server, const struct cdc_settings *settings,
                    const struct connect_guards *guards, const atomic_bool *is_stopping,
                    struct cdc_problem *problem);
void cdc_server_close(struct cdc_server *server);

struct cdc_slot {
    bool exists;
    bool is_lost;      /* the server has removed WAL that it needs */
    int user_pid;      /* the server process that uses the slot; 0: it is free */
    bool is_user_idle; /* that process waits for WAL or for its client */
    int64_t confirmed_lsn;
    int64_t held_bytes; /* bytes of WAL that the server keeps for the slot */

    /* These describe the server, not the slot. */
    int64_t wal_end_lsn;
    bool is_standby;
    bool has_free_slot;
};

/* OE_INVALID: the slot of that name belongs to another database, or to another plug-in. */
int cdc_server_read_slot(struct cdc_server *server, struct cdc_slot *slot, struct connect_error *error);
/* Ends the session that has the slot, if it has this one's role and application_name. *is_ending: it has been
 * told to end. */
int cdc_server_end_predecessor(struct cdc_server *server, bool *is_ending, struct connect_error *error);
/* Logs in only to ask for the slot's held_bytes, which are 0 if it is gone or has lost its WAL. */
int cdc_slot_measure(const struct cdc_settings *settings, const struct connect_guards *guards,
                     const atomic_bool *is_stopping, int64_t *held_bytes, struct connect_error *error);
/* For a slot that does not exist yet. Returns OE_INVALID if the server has no room for it. */
int cdc_slot_check_room(const struct cdc_slot *slot, struct connect_error *error);

/* Receives on the connection for replication, while it copies. 0 and an empty *data: nothing has come yet.
 * Otherwise give data->s to cdc_server_free_data. OE_SHORT: the COPY has ended without an error. */
int cdc_server_read_data(struct cdc_server *server, struct kstr *data, struct connect_error *error);
void cdc_server_free_data(struct cdc_server *server, struct kstr *data);

#endif
