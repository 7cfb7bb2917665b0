/* From a pointer to a member to the struct that holds it. Timers, mails, jobs and list nodes live inside
 * their owners, and their callbacks get only the member. */
#ifndef OTTLA_BASE_CONTAINER_OF_H
#define OTTLA_BASE_CONTAINER_OF_H

#include <stddef.h>

/* `pointer` is evaluated once. The compiler complains if it has another type than the member. */
#define container_of(pointer, type, member)                                                                  \
    ((void)sizeof((pointer) == &((type *)0)->member), (type *)((char *)(pointer)-offsetof(type, member)))

#endif
