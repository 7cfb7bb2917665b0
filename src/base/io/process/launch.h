/* How this process was started, so that it can be started again in the same way. */
#ifndef OTTLA_BASE_IO_PROCESS_LAUNCH_H
#define OTTLA_BASE_IO_PROCESS_LAUNCH_H

/* DescribeCauses carries these numbers. */
enum launch_kind {
    LAUNCH_UNKNOWN,
    LAUNCH_BY_HAND,      /* the name is the absolute path of the settings */
    LAUNCH_SYSTEMD,      /* the unit */
    LAUNCH_SYSTEMD_USER, /* the unit */
    LAUNCH_CONTAINER,    /* the host name */
    LAUNCH_KUBERNETES,   /* the pod */
    LAUNCH_KINDS
};

enum { LAUNCH_NAME = 512 };

struct launch {
    enum launch_kind kind;
    char name[LAUNCH_NAME];
};

/* Call it before other threads run. settings_path may be NULL. */
void launch_detect(const char *settings_path);
/* Any thread. Its kind is LAUNCH_UNKNOWN without launch_detect. */
const struct launch *launch_of_process(void);

#endif
