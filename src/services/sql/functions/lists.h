/* The rows of each file of this folder. */
#ifndef OTTLA_SERVICES_SQL_FUNCTIONS_LISTS_H
#define OTTLA_SERVICES_SQL_FUNCTIONS_LISTS_H

#include "services/sql/functions/function.h"

/* ---- numbers, comparisons, aggregates ---- */

/* ---- time/ ---- */

/* ---- text/ and json/ ---- */

#endif
