/* The ids are set by raw system calls, because the C library's wrappers change every thread. The file system
 * ids alone would not do: they leave most capabilities, and /proc/sys checks the effective id. */
#include "base/io/process/thread_user.h"

#include <errno.h>
#include <grp.h>
#include <linux/capability.h>
#include <pwd.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/mem.h"

enum { NO_GROUP = 65534, GROUPS_MAX = 1024, PASSWD_BYTES = 4096 };

bool thread_user_is_possible(void) {
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3] = {0};
    unsigned needed = 1U << CAP_DAC_OVERRIDE | 1U << CAP_FOWNER | 1U << CAP_SETUID | 1U << CAP_SETGID;
    return !geteuid() && !syscall(SYS_capget, &header, sets) && (sets[0].effective & needed) == needed;
}

static struct user_ids ids_of_login(uid_t user) {
    char text[PASSWD_BYTES];
    struct passwd entry, *found = NULL;
    if (getpwuid_r(user, &entry, text, sizeof text, &found) || !found)
        return (struct user_ids){user, NO_GROUP};

    int n = GROUPS_MAX;
    gid_t *groups = xcalloc(GROUPS_MAX, sizeof *groups);
    if (getgrouplist(entry.pw_name, entry.pw_gid, groups, &n) < 0) n = 0;
    return (struct user_ids){user, entry.pw_gid, groups, n};
}

static struct user_ids ids_of_thread(void) {
    int n = getgroups(0, NULL);
    ASSERT(n >= 0);
    gid_t *groups = xcalloc((size_t)n + 1, sizeof *groups);
    return (struct user_ids){geteuid(), getegid(), groups, getgroups(n, groups)};
}

void thread_user_init(struct thread_user *user, uid_t id) {
    *user = (struct thread_user){ids_of_login(id), ids_of_thread(), prctl(PR_GET_DUMPABLE) == 1};
}

static bool set_user(const struct user_ids *ids) { return !syscall(SYS_setresuid, -1, ids->user, -1); }
static bool set_group(const struct user_ids *ids) { return !syscall(SYS_setresgid, -1, ids->group, -1); }
static bool set_groups(const struct user_ids *ids) {
    return !syscall(SYS_setgroups, ids->groups_n, ids->groups);
}

int thread_user_run(const struct thread_user *user, int (*function)(void *context), void *context) {
    int death_signal = 0, result = -1, cause = EACCES;
    prctl(PR_GET_PDEATHSIG, &death_signal);

    if (set_groups(&user->ids)) {
        if (set_group(&user->ids) && set_user(&user->ids)) {
            result = function(context);
            cause = errno;
        }
        bool is_root_again = set_user(&user->own_ids) && set_group(&user->own_ids);
        ASSERT(is_root_again);
        set_groups(&user->own_ids); /* it fails for groups that a user namespace does not map */
    }

    /* A change of ids clears the signal for the parent's death, and turns core dumps off. */
    prctl(PR_SET_PDEATHSIG, (unsigned long)death_signal);
    if (user->was_dumpable) prctl(PR_SET_DUMPABLE, 1UL);
    errno = cause;
    return result;
}
