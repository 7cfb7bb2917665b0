/* systemd's protocol is one datagram to the socket that $NOTIFY_SOCKET names: a path, or an abstract name
 * after an @. A message that cannot be sent is not an error: the manager's own time limits decide then. */
#include "base/io/process/supervisor.h"

#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/io/sim/sim.h"

void supervisor_tell(const char *state) {
    const char *name = sim_running ? NULL : getenv("NOTIFY_SOCKET");
    struct sockaddr_un to = {.sun_family = AF_UNIX};
    size_t n = name ? strlen(name) : 0;
    if (!n || n >= sizeof to.sun_path) return;
    memcpy(to.sun_path, name, n);
    if (*name == '@') to.sun_path[0] = 0;
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) return;
    (void)!sendto(fd, state, strlen(state), MSG_NOSIGNAL, (struct sockaddr *)&to,
                  (socklen_t)(offsetof(struct sockaddr_un, sun_path) + n));
    close(fd);
}
