/* What the connectors use of libpq, which is loaded when the first of them connects: it brings two dozen
 * other libraries, and most nodes need none of them. Its interface has been stable since 2006, so it is
 * declared here, and building needs no header of PostgreSQL. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_LIBPQ_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_LIBPQ_H

#include <stdint.h>

#include "services/connect/data/error.h"

struct pg_conn;
struct pg_result;

/* PQconninfoOption */
struct pg_option {
    char *keyword, *variable, *default_value, *value, *label, *display;
    int display_size;
};

/* The values are libpq's. */
enum { PQ_CONNECTION_BAD = 1 };
enum { PQ_POLLING_FAILED = 0, PQ_POLLING_READING = 1, PQ_POLLING_WRITING = 2, PQ_POLLING_OK = 3 };
enum { PQ_ERRORS_DEFAULT = 1, PQ_ERRORS_VERBOSE = 2 };
enum { PQ_FIELD_STATE = 'C', PQ_FIELD_MESSAGE = 'M', PQ_FIELD_DETAIL = 'D', PQ_FIELD_HINT = 'H' };
enum {
    PQ_COMMAND_OK = 1,
    PQ_TUPLES_OK = 2,
    PQ_COPY_OUT = 3,
    PQ_COPY_IN = 4,
    PQ_BAD_RESPONSE = 5,
    PQ_FATAL_ERROR = 7,
    PQ_COPY_BOTH = 8,
};

/* X(result, name without PQ, parameters) */
#define LIBPQ_FUNCTIONS(X)                                                                                   \
    X(struct pg_option *, conninfoParse, (const char *text, char **why))                                     \
    X(void, conninfoFree, (struct pg_option *))                                                              \
    X(struct pg_conn *, connectStart, (const char *options))                                                 \
    X(int, connectPoll, (struct pg_conn *))                                                                  \
    X(int, connectionNeedsPassword, (const struct pg_conn *))                                                \
    X(void, finish, (struct pg_conn *))                                                                      \
    X(int, status, (const struct pg_conn *))                                                                 \
    X(int, socket, (const struct pg_conn *))                                                                 \
    X(int, serverVersion, (const struct pg_conn *))                                                          \
    X(char *, errorMessage, (const struct pg_conn *))                                                        \
    X(int, setErrorVerbosity, (struct pg_conn *, int verbosity))                                             \
    X(void *, setNoticeProcessor, (struct pg_conn *, void (*)(void *, const char *), void *))                \
    X(void *, setNoticeReceiver, (struct pg_conn *, void (*)(void *, const struct pg_result *), void *))     \
    X(int, setnonblocking, (struct pg_conn *, int is_on))                                                    \
    X(int, sendQuery, (struct pg_conn *, const char *sql))                                                   \
    X(int, sendQueryParams,                                                                                  \
      (struct pg_conn *, const char *sql, int n, const uint32_t *types, const char *const *values,           \
       const int *lengths, const int *formats, int result_format))                                           \
    X(int, flush, (struct pg_conn *))                                                                        \
    X(int, consumeInput, (struct pg_conn *))                                                                 \
    X(int, isBusy, (struct pg_conn *))                                                                       \
    X(struct pg_result *, getResult, (struct pg_conn *))                                                     \
    X(int, getCopyData, (struct pg_conn *, char **data, int is_async))                                       \
    X(int, putCopyData, (struct pg_conn *, const char *data, int n))                                         \
    X(int, putCopyEnd, (struct pg_conn *, const char *failure))                                              \
    X(void, freemem, (void *))                                                                               \
    X(int, resultStatus, (const struct pg_result *))                                                         \
    X(char *, resultErrorField, (const struct pg_result *, int field))                                       \
    X(char *, resultErrorMessage, (const struct pg_result *))                                                \
    X(char *, cmdTuples, (struct pg_result *))                                                               \
    X(int, ntuples, (const struct pg_result *))                                                              \
    X(int, nfields, (const struct pg_result *))                                                              \
    X(char *, getvalue, (const struct pg_result *, int row, int column))                                     \
    X(int, getisnull, (const struct pg_result *, int row, int column))                                       \
    X(void, clear, (struct pg_result *))

struct libpq {
#define LIBPQ_MEMBER(result, name, parameters) __typeof__(result parameters) *(name);
    LIBPQ_FUNCTIONS(LIBPQ_MEMBER)
#undef LIBPQ_MEMBER
};

/* 0, or OE_INVALID: it is not installed. The library is never unloaded. Any thread. */
int libpq_load(struct libpq *pq, struct connect_error *error);

#endif
