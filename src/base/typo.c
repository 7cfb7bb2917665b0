#include "base/typo.h"

#include <string.h>

static int smaller(int a, int b) { return a < b ? a : b; }

int typo_distance(const char *a, const char *b) {
    int rows[3][TYPO_LONGEST + 1], n = (int)strlen(a), m = (int)strlen(b);
    if (n > TYPO_LONGEST || m > TYPO_LONGEST) return TYPO_LONGEST;

    for (int j = 0; j <= m; j++) rows[0][j] = j;
    for (int i = 1; i <= n; i++) {
        int *row = rows[i % 3], *above = rows[(i + 2) % 3], *before = rows[(i + 1) % 3];
        row[0] = i;
        for (int j = 1; j <= m; j++) {
            row[j] = smaller(smaller(above[j], row[j - 1]) + 1, above[j - 1] + (a[i - 1] != b[j - 1]));
            if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1])
                row[j] = smaller(row[j], before[j - 2] + 1);
        }
    }
    return rows[n % 3][m];
}
