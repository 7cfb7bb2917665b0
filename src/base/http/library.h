/* libmicrohttpd, loaded when an HTTP listener is configured: it brings a TLS library and its start-up time
 * with it, which a node without one need not pay for. */
#ifndef OTTLA_BASE_HTTP_LIBRARY_H
#define OTTLA_BASE_HTTP_LIBRARY_H

#include <microhttpd.h>
#include <stdarg.h>
#include <stdbool.h>

#define MICROHTTPD_FUNCTIONS(X)                                                                              \
    X(start_daemon)                                                                                          \
    X(stop_daemon)                                                                                           \
    X(create_response_from_buffer)                                                                           \
    X(create_response_from_callback)                                                                         \
    X(add_response_header)                                                                                   \
    X(queue_response)                                                                                        \
    X(destroy_response)                                                                                      \
    X(suspend_connection)                                                                                    \
    X(resume_connection)                                                                                     \
    X(lookup_connection_value)                                                                               \
    X(get_connection_values)                                                                                 \
    X(get_connection_info)                                                                                   \
    X(get_version)                                                                                           \
    X(get_reason_phrase_for)                                                                                 \
    X(add_connection)

struct microhttpd {
#define MEMBER(name) __typeof__(MHD_##name) *name;
    MICROHTTPD_FUNCTIONS(MEMBER)
#undef MEMBER
};

/* Fills in all functions. NULL, or why not (a static text, or dlerror's). Never unloaded. */
const char *microhttpd_load(struct microhttpd *l);
/* For MHD_OPTION_EXTERNAL_LOGGER: logs one of its messages. Without descriptors it tries to accept again at
 * once, and this is the only call in between, so it pauses here. is_threaded: with a thread a connection. */
void microhttpd_on_trouble(const char *subsystem, bool is_threaded, const char *format, va_list args);

#endif
