#include "base/io/process/launch.h"

#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/io/process/machine.h"

static struct launch own;

/* Children inherit systemd's variables, so a shell in a service has them too. Before version 248, systemd
 * does not name the process. */
static bool is_main_process_of_service(void) {
    const char *pid = getenv("SYSTEMD_EXEC_PID");
    if (pid) return strtol(pid, NULL, 10) == getpid();
    return getenv("INVOCATION_ID") && getenv("NOTIFY_SOCKET");
}

/* The unit is the last part of the control group's path. */
static void find_unit(void) {
    snprintf(own.name, sizeof own.name, "ottla");
    FILE *groups = fopen("/proc/self/cgroup", "re");
    if (!groups) return;

    for (char line[PATH_MAX]; fgets(line, sizeof line, groups);) {
        const char *slash = strrchr(line, '/'), *end = slash ? strstr(slash, ".service\n") : NULL;
        if (!end || (strncmp(line, "0::", 3) != 0 && !strstr(line, ":name=systemd:"))) continue;

        snprintf(own.name, sizeof own.name, "%.*s", (int)(end - slash - 1), slash + 1);
        if (strstr(line, "/user@")) own.kind = LAUNCH_SYSTEMD_USER;
    }
    fclose(groups);
}

/* Being inside a container is not enough: people also start nodes by hand in one that they develop in. */
static bool is_command_of_container(void) { return getpid() == 1 || !access("/etc/kafka/docker/run", X_OK); }

void launch_detect(const char *settings_path) {
    if (is_main_process_of_service()) {
        own.kind = LAUNCH_SYSTEMD;
        find_unit();
    } else if (is_command_of_container()) {
        own.kind = getenv("KUBERNETES_SERVICE_HOST") ? LAUNCH_KUBERNETES : LAUNCH_CONTAINER;
        machine_name(own.name);
        own.name[strcspn(own.name, ".")] = 0;
    } else {
        char path[PATH_MAX];
        if (!settings_path || !realpath(settings_path, path) || strlen(path) >= sizeof own.name) return;

        own.kind = LAUNCH_BY_HAND;
        memcpy(own.name, path, strlen(path) + 1);
    }
}

const struct launch *launch_of_process(void) { return &own; }
