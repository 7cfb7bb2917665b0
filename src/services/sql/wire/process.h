/* What a backend and the worker of a continuous query do between their setup and the first text of a
 * stranger: they read their settings and their login, and give up all that they do not need for these. */
#ifndef OTTLA_SERVICES_SQL_WIRE_PROCESS_H
#define OTTLA_SERVICES_SQL_WIRE_PROCESS_H

#include "base/io/fs/private_dir.h"
#include "base/io/process/confine.h"
#include "services/sql/wire/settings.h"
#include "services/sql/wire/setup.h"

struct client_security;
struct config_outside;

/* Begins as zeros, and must not move. */
struct sql_process {
    struct sql_settings settings;
    struct client_security *security; /* NULL: in the clear */
    struct sql_engine_limits limits;
    struct private_dir spill; /* the only folder that it can write */
    struct granted_files granted;
};

/* While the process has one thread. Borrows from the setup, and wipes the passwords of stores in it. After an
 * error the process must run no statement. Call sql_process_end in either case. */
int sql_process_begin(struct sql_process *process, const struct sql_setup *setup,
                      const struct config_outside *outside, struct sql_error *error);
/* After its engine has been closed. */
void sql_process_end(struct sql_process *process);

/* May this be the error of a process that cannot read the new version of a file, such as /etc/resolv.conf?
 * A new process can. */
bool sql_process_is_outdated(const struct sql_process *process, const struct sql_error *error);

#endif
