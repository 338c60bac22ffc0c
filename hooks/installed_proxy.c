/* nginx has one file, which includes the others. HAProxy gets its files as arguments, so its check
 * must repeat the arguments of the running master. */
#include "installed_proxy.h"

#include <glob.h>
#include <systemd/sd-daemon.h>

#include "file.h"
#include "master.h"
#include "shell_word.h"

#define NGINX_DIRECTORY "/etc/nginx"
#define HAPROXY_DIRECTORY "/etc/haproxy"

enum { TEXT_BYTES_MAX = 64 * 1024 * 1024 };

static struct master find_haproxy(void)
{
    _cleanup_(sd_bus_flush_close_unrefp) sd_bus *bus = NULL;
    struct master m = {0};

    if (sd_booted() > 0 && manager_open(&bus) == 0) {
        m = master_find_by_unit((struct unit){bus, "haproxy.service"});
    }
    return m.kind == MASTER_HAPROXY ? m : master_find_by_pidfile("/run/haproxy.pid");
}

static void append_file(struct strbuf *all, const char *path)
{
    _cleanup_strbuf_ struct strbuf text = {0};

    (void)file_read(path, TEXT_BYTES_MAX, &text, NULL);
    strbuf_append_bytes(all, strbuf_bytes(&text));
    strbuf_append_char(all, '\n');
}

/* A file, or a directory of files. */
static void append_config(struct strbuf *all, const char *path)
{
    _cleanup_free_ char *pattern = xasprintf("%s/*.cfg", path);
    _cleanup_(globfree) glob_t found = {0};

    if (glob(pattern, 0, NULL, &found) != 0) {
        append_file(all, path);
    }
    for (size_t i = 0; i < found.gl_pathc; i++) {
        append_file(all, found.gl_pathv[i]);
    }
}

/* words: each ends with NUL. Only files follow "--". */
static void take_arguments(struct bytes words, struct strbuf *check, struct strbuf *config)
{
    bool has_only_files = false;
    const char *option = "";

    while (words.len > 0) {
        const char *word = (const char *)bytes_cut(&words, '\0').data;
        _cleanup_free_ char *quoted = shell_word(word);

        if (has_only_files || strcmp(option, "-f") == 0) {
            strbuf_printf(check, " -f %s", quoted);
            append_config(config, word);
        } else if (strcmp(option, "-C") == 0) {
            strbuf_printf(check, " -C %s", quoted);
        }
        has_only_files = has_only_files || strcmp(word, "--") == 0;
        option = word;
    }
}

static struct installed_proxy describe_haproxy(void)
{
    const struct master m = find_haproxy();
    _cleanup_free_ char *path = xasprintf("/proc/%d/cmdline", (int)m.pid);
    _cleanup_strbuf_ struct strbuf words = {0}, arguments = {0}, config = {0};
    struct installed_proxy p = {0};

    if (m.kind == MASTER_HAPROXY && file_read(path, TEXT_BYTES_MAX, &words, NULL) == 0) {
        (void)strbuf_cstr(&words);
        take_arguments(strbuf_bytes(&words), &arguments, &config);
    }
    if (arguments.len == 0) {
        take_arguments(BYTES_LITERAL("-f\0" HAPROXY_DIRECTORY "/haproxy.cfg"), &arguments, &config);
    }
    p.arguments = xstrdup(strbuf_cstr(&arguments) + strlen(" "));
    proxy_servers_read_haproxy(&p.servers, strbuf_bytes(&config));
    return p;
}

struct installed_proxy installed_proxy_find(const char *program)
{
    struct installed_proxy p = {0};

    if (strcmp(program, "haproxy") == 0) {
        return describe_haproxy();
    }
    p.arguments = xstrdup("");
    if (strcmp(program, "nginx") == 0) {
        proxy_servers_read_nginx(&p.servers, BYTES_LITERAL("include nginx.conf;"), NGINX_DIRECTORY);
    }
    return p;
}

void installed_proxy_deinit(struct installed_proxy *p)
{
    free(p->arguments);
    proxy_servers_deinit(&p->servers);
}
