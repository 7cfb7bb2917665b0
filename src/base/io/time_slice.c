#include "base/io/time_slice.h"

#include <sched.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/io/sim/sim.h"

/* The kernel's struct sched_attr, which older C libraries lack. */
struct scheduling {
    uint32_t size, policy;
    uint64_t flags;
    int32_t nice;
    uint32_t priority;
    uint64_t runtime_ns, deadline_ns, period_ns;
};

void time_slice_set(uint64_t ns) {
    struct scheduling s = {0};
    if (simulated() || syscall(SYS_sched_getattr, 0, &s, sizeof s, 0) || s.policy != SCHED_OTHER) return;

    s.runtime_ns = ns;
    syscall(SYS_sched_setattr, 0, &s, 0);
}
