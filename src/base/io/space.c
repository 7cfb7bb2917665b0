#include "base/io/space.h"

#include <sys/statvfs.h>

#include "base/err.h"
#include "base/io/sim/sim.h"

enum { SIM_SPACE = 16 << 20 }; /* so little that nobody keeps a reserve */

int disk_space(const char *path, int64_t *total, int64_t *usable) {
    struct statvfs s;
    if (simulated()) {
        *total = *usable = SIM_SPACE;
        return 0;
    }
    if (statvfs(path, &s)) return OE_IO;
    *total = (int64_t)(s.f_blocks * s.f_frsize);
    *usable = (int64_t)(s.f_bavail * s.f_frsize);
    return 0;
}
