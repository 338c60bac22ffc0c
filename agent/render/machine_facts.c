/* Reads the facts for hostFact from system calls, hosts(5) and os-release(5). */
#include "machine_facts.h"

#include <sys/socket.h>
#include <sys/sysinfo.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "address.h"
#include "file.h"
#include "replace.h"

enum { RELEASE_BYTES_MAX = 64 * 1024, MIB = 1024 * 1024, HOSTS_BYTES_MAX = 4 * MIB };

/* These three fields have only letters, digits and ._- between their quotes. */
static bool append_release(const char *field, struct strbuf *out)
{
    _cleanup_strbuf_ struct strbuf text = {0};

    if (file_read("/etc/os-release", RELEASE_BYTES_MAX, &text, NULL) < 0 &&
        file_read("/usr/lib/os-release", RELEASE_BYTES_MAX, &text, NULL) < 0) {
        return false;
    }
    for (struct bytes rest = strbuf_bytes(&text); rest.len > 0;) {
        struct bytes value = bytes_cut(&rest, '\n');

        if (bytes_is(bytes_cut(&value, '='), field)) {
            for (size_t i = 0; i < value.len; i++) {
                strbuf_append(out, &value.data[i], value.data[i] != '"' && value.data[i] != '\'');
            }
            break;
        }
    }
    return true; /* a rolling release has no version */
}

static bool names_host(const char *word, const char *name)
{
    const size_t len = strlen(name);

    return strncasecmp(word, name, len) == 0 && (word[len] == '.' || word[len] == '\0');
}

/* The first name with a domain, if this line of hosts(5) names the host; else NULL. */
static const char *find_long_name(const struct str_list *words, const char *name)
{
    const char *long_name = NULL;
    bool is_own = false;

    for (size_t i = words->n; i > 1; i--) {
        const char *word = words->items[i - 1];

        is_own = is_own || names_host(word, name);
        if (strchr(word, '.') != NULL && !names_host(word, "localhost")) {
            long_name = word;
        }
    }
    return is_own ? long_name : NULL;
}

/* DNS is not asked: a slow resolver would stop the loop, and an outage would change the files. */
static void append_fqdn(struct strbuf *out)
{
    _cleanup_strbuf_ struct strbuf hosts = {0};
    const char *name = address_host_name();

    if (strchr(name, '.') == NULL) {
        (void)file_read("/etc/hosts", HOSTS_BYTES_MAX, &hosts, NULL);
    }
    for (struct bytes rest = strbuf_bytes(&hosts); rest.len > 0;) {
        struct bytes line = bytes_cut(&rest, '\n');
        const struct bytes entry = bytes_cut(&line, '#');
        _cleanup_free_ char *text = xstrndup((const char *)entry.data, entry.len);
        _cleanup_free_ char *spaced = text_replace(text, "\t", " ");
        _cleanup_str_list_ struct str_list words = str_list_split(spaced);
        const char *long_name = find_long_name(&words, name);

        if (long_name != NULL) {
            strbuf_append_str(out, long_name);
            return;
        }
    }
    strbuf_append_str(out, name);
}

static int by_number(const void *a, const void *b)
{
    return strverscmp(*(const char *const *)a, *(const char *const *)b);
}

/* Sorted, since the order of the interfaces may change with a reboot. */
static bool append_addresses(int family, struct strbuf *out)
{
    _cleanup_str_list_ struct str_list all = {0};

    if (address_read_own(family, true, &all) < 0) {
        return false;
    }
    if (all.n > 1) {
        qsort((void *)all.items, all.n, sizeof(*all.items), by_number);
    }
    for (size_t i = 0; i < all.n; i++) {
        strbuf_printf(out, "%s ", all.items[i]);
    }
    return true;
}

bool machine_fact(const char *name, struct strbuf *out)
{
    struct sysinfo memory;
    struct utsname system;

    if (strcmp(name, "cpus") == 0) {
        strbuf_printf(out, "%ld", MAX(sysconf(_SC_NPROCESSORS_ONLN), 1L));
    } else if (strcmp(name, "memory_mb") == 0 && sysinfo(&memory) == 0) {
        strbuf_printf(out, "%llu", (unsigned long long)memory.totalram * memory.mem_unit / MIB);
    } else if (strcmp(name, "arch") == 0 && uname(&system) == 0) {
        strbuf_append_str(out, system.machine);
    } else if (strcmp(name, "kernel") == 0 && uname(&system) == 0) {
        strbuf_append_str(out, system.release);
    } else if (strcmp(name, "fqdn") == 0) {
        append_fqdn(out);
    } else if (strcmp(name, "addresses") == 0) {
        return append_addresses(AF_INET, out) && append_addresses(AF_INET6, out);
    } else if (strcmp(name, "os") == 0) {
        return append_release("ID", out);
    } else if (strcmp(name, "os_version") == 0) {
        return append_release("VERSION_ID", out);
    } else {
        return strcmp(name, "os_codename") == 0 && append_release("VERSION_CODENAME", out);
    }
    return true;
}
