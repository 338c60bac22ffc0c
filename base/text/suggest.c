#include "suggest.h"

#include <string.h>

#include "macros.h"

/* The number of single-letter edits from a to b, for "did you mean". Longer words than any command
 * count as far away. */
static size_t edit_distance(const char *a, const char *b)
{
    enum { WORD_MAX = 40 };
    size_t row[WORD_MAX + 1];
    size_t la = strlen(a), lb = strlen(b);

    if (la > WORD_MAX || lb > WORD_MAX) {
        return WORD_MAX;
    }
    for (size_t j = 0; j <= lb; j++) {
        row[j] = j;
    }
    for (size_t i = 1; i <= la; i++) {
        size_t diagonal = row[0];

        row[0] = i;
        for (size_t j = 1; j <= lb; j++) {
            size_t replaced = diagonal + (a[i - 1] != b[j - 1]);

            diagonal = row[j];
            row[j] = MIN(replaced, MIN(row[j], row[j - 1]) + 1);
        }
    }
    return row[lb];
}

void suggestion_offer(struct suggestion *s, const char *typed, const char *candidate)
{
    size_t distance = edit_distance(typed, candidate);

    /* A longer word with the typed word in front is a good guess, however much is missing. */
    if (strlen(typed) >= 3 && strncmp(candidate, typed, strlen(typed)) == 0) {
        distance = 1;
    }
    if (distance <= 1 + strlen(typed) / 3 && (s->best == NULL || distance < s->distance)) {
        *s = (struct suggestion){candidate, distance};
    }
}
