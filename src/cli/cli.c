/* Messages for the end of a command. */
#include "cli/cli.h"

#include <stdarg.h>
#include <stdio.h>

#include "cli/terminal.h"

static void print_message(const char *format, va_list args) {
    fflush(stdout); /* keeps the order when both go to one terminal */
    fputs("ottla: ", stderr);
    vfprint_escaped(stderr, format, args);
    fputc('\n', stderr);
}

int cli_fail(const char *format, ...) {
    va_list args;
    va_start(args, format);
    print_message(format, args);
    va_end(args);
    return CLI_FAILED;
}

int cli_wrong_usage(const char *format, ...) {
    va_list args;
    va_start(args, format);
    print_message(format, args);
    va_end(args);
    return CLI_USAGE;
}
