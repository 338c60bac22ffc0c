/* A copy of such a file would give all hosts the identity of the first. But a list of all peers has
 * the name too, so adoption only points the file out. */
#include "own_names.h"

#include <ctype.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <unistd.h>

#include "alloc.h"

struct str_list own_names_list(void)
{
    char text[NI_MAXHOST] = "";
    struct str_list names = {0};
    struct ifaddrs *all = NULL;

    (void)gethostname(text, sizeof(text) - 1);
    text[strcspn(text, ".")] = '\0';
    if (text[0] != '\0' && strcmp(text, "localhost") != 0) {
        str_list_put(&names, text);
    }
    if (getifaddrs(&all) < 0) {
        return names;
    }
    for (const struct ifaddrs *i = all; i != NULL; i = i->ifa_next) {
        if (i->ifa_addr == NULL || (i->ifa_flags & IFF_LOOPBACK) != 0) {
            continue;
        }
        if (getnameinfo(i->ifa_addr, sizeof(struct sockaddr_in6), text, sizeof(text), NULL, 0,
                NI_NUMERICHOST) == 0) {
            text[strcspn(text, "%")] = '\0';
            str_list_put(&names, text);
        }
    }
    freeifaddrs(all);
    return names;
}

static bool has_word(const char *line, const char *word)
{
    for (const char *at = line; (at = strcasestr(at, word)) != NULL; at++) {
        const bool begins = at == line || !isalnum((unsigned char)at[-1]);

        if (begins && !isalnum((unsigned char)at[strlen(word)])) {
            return true;
        }
    }
    return false;
}

const char *own_names_find(const struct str_list *names, struct bytes text)
{
    while (text.len > 0) {
        const struct bytes bytes = bytes_cut(&text, '\n');
        _cleanup_free_ char *line = xstrndup((const char *)bytes.data, bytes.len);
        const char first = line[strspn(line, " \t")];

        if (first == '#' || first == ';') {
            continue;
        }
        for (size_t i = 0; i < names->n; i++) {
            if (has_word(line, names->items[i])) {
                return names->items[i];
            }
        }
    }
    return NULL;
}
