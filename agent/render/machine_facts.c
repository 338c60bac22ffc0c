/* The agent's unit hides most of /proc, so the facts come from system calls and os-release(5). */
#include "machine_facts.h"

#include <sys/sysinfo.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "file.h"

enum { RELEASE_BYTES_MAX = 64 * 1024, MIB = 1024 * 1024 };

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
    } else if (strcmp(name, "os") == 0) {
        return append_release("ID", out);
    } else if (strcmp(name, "os_version") == 0) {
        return append_release("VERSION_ID", out);
    } else {
        return strcmp(name, "os_codename") == 0 && append_release("VERSION_CODENAME", out);
    }
    return true;
}
