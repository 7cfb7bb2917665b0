/* The system calls that a confined process may make (confine.h), as a seccomp filter. Any other call fails
 * with ENOSYS, so that a newer C library falls back on an older call. One with other arguments than the
 * allowed ones fails with EPERM. */
#ifndef OTTLA_BASE_IO_PROCESS_CONFINE_CALLS_H
#define OTTLA_BASE_IO_PROCESS_CONFINE_CALLS_H

#include "base/io/process/confine.h"

/* For the calling thread, and those that it starts. It needs no_new_privs. false with errno. */
bool confine_calls(const struct confinement *confinement);

#endif
