/* Reads only `server`, `listen`, `server_name` and `include` of nginx, and `mode`, `bind` and the
 * tests of the header Host of HAProxy. Any other text is skipped, and nothing is an error. */
#include "proxy_servers.h"

#include <ctype.h>
#include <glob.h>
#include <strings.h>

#include "file.h"
#include "replace.h"

enum {
    PORT_HTTP = 80,
    PORT_HTTPS = 443,
    INCLUDES_MAX = 10 * 1000,
    INCLUDE_DEPTH_MAX = 8, /* a file may include itself */
    FILE_BYTES_MAX = 16 * 1024 * 1024,
};

/* ---- names and ports ---- */

static bool begins_with(const struct str_list *words, const char *word)
{
    return words->n > 0 && strcmp(words->items[0], word) == 0;
}

/* NULL for a pattern, and for an address, which would lead to one host only. The caller's. */
static char *usable_name(const char *name)
{
    const char *rest = name + strspn(name, "*."), *dot = strrchr(rest, '.');

    for (const char *c = rest; *c != '\0'; c++) {
        if (!isascii(*c) || (!isalnum((unsigned char)*c) && strchr(".-", *c) == NULL)) {
            return NULL;
        }
    }
    if (!isalpha((unsigned char)(dot != NULL ? dot[1] : rest[0]))) {
        return NULL;
    }
    return xasprintf("%s%s", name[0] == '*' ? "any." : "", rest);
}

static void add_address(struct proxy_server *s, const char *address, bool has_tls)
{
    static const char *const local[] = {"", "*", "0.0.0.0", "127.0.0.1", "localhost", "::", "::1",
        "[::]", "[::1]", "ipv4@", "ipv6@"};
    const char *colon = strrchr(address, ':'), *digits = colon != NULL ? colon + 1 : address;
    _cleanup_free_ char *host = NULL;
    char *end;
    unsigned long port = strtoul(digits, &end, 10);

    if (*end == '\0' && port > 0 && port <= UINT16_MAX) {
        host = xstrndup(address, colon != NULL ? (size_t)(colon - address) : 0);
    } else {
        host = xstrdup(address);
        port = PORT_HTTP;
    }
    if (names_find(local, ARRAY_SIZE(local), host) >= 0) {
        LIST_ADD(s->ports, s->n_ports) = (struct proxy_port){(unsigned)port, has_tls};
    } else if (s->other_address == NULL) {
        s->other_address = xstrdup(address);
    }
}

/* In nginx, `ssl` holds for all servers of a port. */
static bool port_has_tls(const struct proxy_servers *all, unsigned number)
{
    for (size_t i = 0; i < all->n; i++) {
        for (size_t k = 0; k < all->items[i].n_ports; k++) {
            if (all->items[i].ports[k].number == number && all->items[i].ports[k].has_tls) {
                return true;
            }
        }
    }
    return false;
}

struct str_list proxy_server_urls(const struct proxy_servers *all, const struct proxy_server *s)
{
    _cleanup_str_list_ struct str_list plain = {0};
    struct str_list secure = {0};

    for (size_t i = 0; i < s->n_ports; i++) {
        const unsigned number = s->ports[i].number;
        const bool has_tls = port_has_tls(all, number);
        _cleanup_strbuf_ struct strbuf url = {0};

        strbuf_append_str(&url, has_tls ? "https://" : "http://");
        strbuf_append_str(&url, s->name != NULL ? s->name : "localhost");
        if (number != (has_tls ? PORT_HTTPS : PORT_HTTP)) {
            strbuf_printf(&url, ":%u", number);
        }
        strbuf_append_char(&url, '/');
        str_list_put(has_tls ? &secure : &plain, strbuf_cstr(&url));
    }
    str_list_put_all(&secure, &plain);
    return secure;
}

void proxy_servers_deinit(struct proxy_servers *all)
{
    for (size_t i = 0; i < all->n; i++) {
        free(all->items[i].name);
        free(all->items[i].ports);
        free(all->items[i].other_address);
    }
    free(all->items);
}

/* ---- nginx ---- */

enum { DEPTH_HTTP = 1, DEPTH_SERVER };

struct nginx_reader {
    struct proxy_servers *all;
    const char *directory;
    unsigned depth, include_depth, n_includes;
    bool is_in_http;
    struct proxy_server *server; /* the open block, or NULL */
};

static void read_nginx(struct nginx_reader *r, struct bytes text);

static void include(struct nginx_reader *r, const char *name)
{
    _cleanup_free_ char *pattern = xasprintf("%s/%s", name[0] == '/' ? "" : r->directory, name);
    _cleanup_(globfree) glob_t found = {0};

    if (r->include_depth == INCLUDE_DEPTH_MAX || glob(pattern, 0, NULL, &found) != 0) {
        return;
    }
    r->include_depth++;
    for (size_t i = 0; i < found.gl_pathc && r->n_includes++ < INCLUDES_MAX; i++) {
        _cleanup_strbuf_ struct strbuf text = {0};

        (void)file_read(found.gl_pathv[i], FILE_BYTES_MAX, &text, NULL);
        read_nginx(r, strbuf_bytes(&text));
    }
    r->include_depth--;
}

static void take_directive(struct nginx_reader *r, const struct str_list *words)
{
    struct proxy_server *s = r->server;

    if (words->n < 2) {
        return;
    }
    if (begins_with(words, "include") && r->directory != NULL) {
        include(r, words->items[1]);
    } else if (s != NULL && begins_with(words, "listen") && !str_list_has(words, "quic")) {
        add_address(s, words->items[1], str_list_has(words, "ssl"));
    } else if (s != NULL && begins_with(words, "server_name")) {
        for (size_t i = 1; i < words->n && s->name == NULL; i++) {
            s->name = usable_name(words->items[i]);
        }
    }
}

static void open_block(struct nginx_reader *r, const struct str_list *words)
{
    r->depth++;
    if (r->depth == DEPTH_HTTP) {
        r->is_in_http = begins_with(words, "http");
    } else if (r->depth == DEPTH_SERVER && r->is_in_http && begins_with(words, "server")) {
        r->server = &LIST_ADD(r->all->items, r->all->n);
        *r->server = (struct proxy_server){0};
    }
}

static void close_block(struct nginx_reader *r)
{
    struct proxy_server *s = r->depth == DEPTH_SERVER ? TAKE_PTR(r->server) : NULL;

    if (s != NULL && s->n_ports == 0 && s->other_address == NULL) {
        add_address(s, "*", false);
    }
    r->depth -= r->depth > 0;
}

/* Cuts a word off the text. ${name} is a part of a word. */
static char *cut_word(struct bytes *text)
{
    const uint8_t *c = text->data;
    const bool is_quoted = c[0] == '"' || c[0] == '\'';
    size_t end = 1;

    for (; end < text->len; end++) {
        const bool opens_block = c[end] == '{' && c[end - 1] != '$';
        const bool ends_plain = isspace(c[end]) || c[end] == ';' || opens_block;

        if (is_quoted ? c[end] == c[0] : ends_plain) {
            break;
        }
        end += c[end] == '\\' && end + 1 < text->len;
    }
    *text = bytes_skip(*text, MIN(end + is_quoted, text->len));
    return xstrndup((const char *)c + is_quoted, end - is_quoted);
}

static void read_nginx(struct nginx_reader *r, struct bytes text)
{
    while (text.len > 0) {
        _cleanup_str_list_ struct str_list words = {0};

        while (text.len > 0 && strchr(";{}", text.data[0]) == NULL) {
            if (text.data[0] == '#') {
                (void)bytes_cut(&text, '\n');
            } else if (isspace(text.data[0])) {
                text = bytes_skip(text, 1);
            } else {
                LIST_ADD(words.items, words.n) = cut_word(&text);
            }
        }
        if (text.len == 0) {
            return;
        }
        if (text.data[0] == '{') {
            open_block(r, &words);
        } else if (text.data[0] == '}') {
            close_block(r);
        } else {
            take_directive(r, &words);
        }
        text = bytes_skip(text, 1);
    }
}

void proxy_servers_read_nginx(struct proxy_servers *all, struct bytes text, const char *directory)
{
    read_nginx(&(struct nginx_reader){all, .directory = directory}, text);
}

/* ---- HAProxy ---- */

struct haproxy_section {
    bool is_defaults, is_frontend, is_http;
    struct proxy_server server;
    struct str_list names;
};

/* A request to a frontend in mode tcp could reach a database. */
static void end_section(struct proxy_servers *all, struct haproxy_section *x)
{
    const struct proxy_server *s = &x->server;

    if (x->is_frontend && x->is_http) {
        for (size_t i = 0; i < x->names.n && s->n_ports > 0; i++) {
            struct proxy_server named = {xstrdup(x->names.items[i]),
                xcalloc(s->n_ports, sizeof(*s->ports)), .n_ports = s->n_ports};

            memcpy(named.ports, s->ports, s->n_ports * sizeof(*s->ports));
            LIST_ADD(all->items, all->n) = named;
        }
        LIST_ADD(all->items, all->n) = *s;
    } else {
        free(s->ports);
        free(s->other_address);
    }
    str_list_deinit(&x->names);
}

/* As in: acl shop hdr(host) -i shop.example */
static void add_tested_name(struct haproxy_section *x, const struct str_list *words)
{
    bool is_test = false;

    for (size_t i = 0; i < words->n; i++) {
        _cleanup_free_ char *name = is_test ? usable_name(words->items[i]) : NULL;

        if (name != NULL && strchr(name, '.') != NULL) {
            str_list_put(&x->names, name);
            return;
        }
        is_test = is_test || strcasestr(words->items[i], "(host)") != NULL;
    }
}

static void take_line(struct haproxy_section *x, const struct str_list *words)
{
    if (begins_with(words, "mode")) {
        x->is_http = str_list_has(words, "http");
    } else if (begins_with(words, "bind")) {
        for (size_t i = 1; i < words->n && strchr(words->items[i], ':') != NULL; i++) {
            add_address(&x->server, words->items[i], str_list_has(words, "ssl"));
        }
    } else if (begins_with(words, "acl") || begins_with(words, "use_backend")) {
        add_tested_name(x, words);
    }
}

void proxy_servers_read_haproxy(struct proxy_servers *all, struct bytes text)
{
    static const char *const sections[] = {
        "frontend", "listen", "defaults", "backend", "peers", "log-forward"};
    struct haproxy_section x = {0};
    bool is_http_default = false;

    while (text.len > 0) {
        const struct bytes whole = bytes_cut(&text, '\n');
        _cleanup_free_ char *raw = xstrndup((const char *)whole.data, whole.len);
        _cleanup_free_ char *line = text_replace(raw, "\t", " ");
        _cleanup_str_list_ struct str_list words = {0};

        line[strcspn(line, "#\r")] = '\0';
        words = str_list_split(line);
        if (words.n == 0 || names_find(sections, ARRAY_SIZE(sections), words.items[0]) < 0) {
            take_line(&x, &words);
            continue;
        }
        is_http_default = x.is_defaults ? x.is_http : is_http_default;
        end_section(all, &x);
        x = (struct haproxy_section){.is_defaults = begins_with(&words, "defaults"),
            .is_frontend = begins_with(&words, "frontend") || begins_with(&words, "listen")};
        x.is_http = x.is_frontend && is_http_default;
    }
    end_section(all, &x);
}
