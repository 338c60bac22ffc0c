/* Parses amounts. A sign or a space is an error here, although strtoul accepts them. */
#include "amount.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

enum { WHOLE = 100 };

bool amount_parse(const char *text, struct amount *ret)
{
    char *end;
    const unsigned long n = strtoul(text, &end, 10);
    const bool is_share = strcmp(end, "%") == 0;

    if (!isdigit((unsigned char)text[0]) || (*end != '\0' && !is_share)) {
        return false;
    }
    if (n > (is_share ? (unsigned)WHOLE : (unsigned)AMOUNT_MAX)) {
        return false;
    }
    *ret = (struct amount){(unsigned)n, is_share};
    return true;
}

size_t amount_of(struct amount amount, size_t n_hosts)
{
    return amount.is_share ? n_hosts * amount.n / WHOLE : amount.n;
}
