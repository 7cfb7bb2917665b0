#include "base/io/fs/folder_watch.h"

#include <errno.h>
#include <stdint.h>
#include <sys/inotify.h>
#include <unistd.h>

#include "base/err.h"
#include "base/io/fs/file_system.h"

enum {
    EVENT_BYTES = 16 << 10,
    READS_MAX = 64, /* in one drain, which busy writers could otherwise keep from ending */
};

int folder_watch_open(void) { return inotify_init1(IN_NONBLOCK | IN_CLOEXEC); }

void folder_watch_close(int fd) {
    if (fd >= 0) close(fd);
}

int folder_watch_add(int fd, const char *path, bool with_writes) {
    if (file_system_at(path).traits & FS_IS_SHARED) return OE_UNSUPPORTED;

    uint32_t mask = IN_CREATE | IN_DELETE | IN_MOVE | IN_ATTRIB | IN_DELETE_SELF | IN_MOVE_SELF;
    if (with_writes) mask |= IN_MODIFY;
    int watch = inotify_add_watch(fd, path, mask | IN_ONLYDIR | IN_MASK_ADD);
    if (watch >= 0) return watch;
    return errno == ENOSPC ? OE_LIMIT : OE_IO;
}

void folder_watch_remove(int fd, int watch) { inotify_rm_watch(fd, watch); }

static enum folder_event event_of_mask(uint32_t mask) {
    if (mask & IN_Q_OVERFLOW) return FOLDER_OVERFLOW;
    if (mask & (IN_DELETE_SELF | IN_MOVE_SELF | IN_UNMOUNT | IN_IGNORED)) return FOLDER_GONE;
    return mask & IN_MODIFY ? FOLDER_WRITTEN : FOLDER_CHANGED;
}

void folder_watch_drain(int fd, folder_watch_visit *visit, void *context) {
    _Alignas(struct inotify_event) char bytes[EVENT_BYTES];

    for (int i = 0; i < READS_MAX; i++) {
        ssize_t n = read(fd, bytes, sizeof bytes);
        for (ssize_t at = 0; at < n;) {
            const struct inotify_event *event = (const void *)(bytes + at);
            visit(context, event->wd, event_of_mask(event->mask), event->len ? event->name : "");
            at += (ssize_t)(sizeof *event + event->len);
        }
        if (n < EVENT_BYTES / 2) return;
    }
}
