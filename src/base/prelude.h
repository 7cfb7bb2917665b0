/* Headers that most files include. A build without ccache compiles this file once, and puts it before each
 * source of the program (meson.build). A source still includes what it uses. */
#ifndef OTTLA_BASE_PRELUDE_H
#define OTTLA_BASE_PRELUDE_H

#include <inttypes.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/arena.h"
#include "base/bytes.h"
#include "base/kstr.h"
#include "base/strbuf.h"

#endif
