/* The service manager that has started this process, if there is one (systemd, Type=notify). */
#ifndef OTTLA_BASE_IO_PROCESS_SUPERVISOR_H
#define OTTLA_BASE_IO_PROCESS_SUPERVISOR_H

/* Sends a line as sd_notify(3) describes it: "READY=1", "STOPPING=1". Does nothing without a manager, and in
 * a simulation. Any thread. */
void supervisor_tell(const char *state);

#endif
