/* The kernel's wall around a process that loads SQL's libraries for strangers' statements or records. It
 * holds even if those take the process over (base/io/process/confine.h). */
#ifndef OTTLA_SERVICES_SQL_LIBRARIES_CONFINEMENT_H
#define OTTLA_SERVICES_SQL_LIBRARIES_CONFINEMENT_H

#include "base/io/process/confine.h"
#include "services/sql/values/error.h"

/* As confine_process; the libraries stay readable. 58000: the process must not continue. */
int sql_confine(const struct confinement *confinement, struct granted_files *granted,
                struct sql_error *error);
/* Logs what the kernel lacks. Call it when a feature that starts such processes is set up. Any thread. */
void sql_confinement_warn(void);

#endif
