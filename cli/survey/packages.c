/* A machine has only some of these programs, and they also print complaints. So each reader takes
 * only the lines of the expected form. */
#include "packages.h"

#include <fnmatch.h>
#include <openssl/evp.h>

#include "alloc.h"
#include "file.h"
#include "place.h"
#include "scope.h"
#include "shell_word.h"
#include "subprocess.h"

#define ASK(on_line, data, ...)                                                                    \
    (void)subprocess_run((const char *const[]){__VA_ARGS__, NULL}, on_line, data)

enum { MD5_DIGITS = 32 };

static bool has_dpkg(void)
{
    return file_exists("/usr/bin", "dpkg-query");
}

/* ---- digests ---- */

static void add_digest(json_t *digests, struct bytes path, struct bytes digest)
{
    if (bytes_starts_with(path, BYTES_LITERAL("/")) && digest.len >= MD5_DIGITS) {
        (void)json_object_setn_new(digests, (const char *)path.data, path.len,
            json_stringn((const char *)digest.data, digest.len));
    }
}

/* " PATH DIGEST", and perhaps further words. */
static void on_digest(void *digests, const char *line)
{
    struct bytes rest = bytes_str(line + strspn(line, " "));
    const struct bytes path = bytes_cut(&rest, ' ');

    add_digest(digests, path, bytes_cut(&rest, ' '));
}

json_t *packages_read_digests(void)
{
    json_t *digests = json_object();

    /* Not the digests of ucf: it also registers files that a package generates on this host, such
     * as the files with database passwords from dbconfig-common. */
    ASK(on_digest, digests, "dpkg-query", "-W", "-f", "${Conffiles}\n");
    if (json_object_size(digests) == 0) {
        ASK(on_digest, digests, "rpm", "-qa", "--qf", "[%{FILENAMES} %{FILEDIGESTS}\n]");
    }
    return digests;
}

bool packages_ship(const json_t *digests, const char *path, struct bytes contents)
{
    const char *shipped = json_string_value(json_object_get(digests, path));
    _cleanup_strbuf_ struct strbuf text = {0};
    unsigned char digest[EVP_MAX_MD_SIZE];
    const EVP_MD *kind;
    unsigned len = 0;

    if (shipped == NULL) {
        return false;
    }
    kind = strlen(shipped) == MD5_DIGITS ? EVP_md5() : EVP_sha256();
    if (EVP_Digest(contents.data, contents.len, digest, &len, kind, NULL) != 1) {
        return false;
    }
    for (unsigned i = 0; i < len; i++) {
        strbuf_printf(&text, "%02x", digest[i]);
    }
    return strcmp(strbuf_cstr(&text), shipped) == 0;
}

static void add_line(void *lines, const char *line)
{
    str_list_put(lines, line);
}

/* dpkg does not keep the targets of links. */
bool packages_ship_link(const char *path, struct bytes target)
{
    _cleanup_free_ char *wanted =
        xasprintf("%s %.*s", path, (int)target.len, (const char *)target.data);
    _cleanup_str_list_ struct str_list lines = {0};

    if (!has_dpkg()) {
        ASK(add_line, &lines, "rpm", "-qf", "--qf", "[%{FILENAMES} %{FILELINKTOS}\n]", path);
    }
    return str_list_has(&lines, wanted);
}

/* ---- configuration files ---- */

struct configuration {
    struct bytes directory;
    struct str_list paths;
};

static void add_configuration(struct configuration *c, struct bytes path)
{
    _cleanup_free_ char *text = xstrndup((const char *)path.data, path.len);

    if (scope_covers(c->directory, path)) {
        str_list_put(&c->paths, text);
    }
}

/* " PATH DIGEST". A further word says that the package has dropped the file. */
static void on_configuration(void *c, const char *line)
{
    struct bytes rest = bytes_str(line + strspn(line, " "));
    const struct bytes path = bytes_cut(&rest, ' ');

    (void)bytes_cut(&rest, ' ');
    if (rest.len == 0) {
        add_configuration(c, path);
    }
}

/* "DIGEST  PATH" for each file that a script of a package has installed through ucf. */
static void add_files_of_ucf(struct configuration *c)
{
    _cleanup_free_ char *text = file_load("/var/lib/ucf", "hashfile");

    for (struct bytes rest = bytes_str(text != NULL ? text : ""); rest.len > 0;) {
        const struct bytes line = bytes_cut(&rest, '\n');

        add_configuration(c, bytes_skip(line, bytes_find(line, BYTES_LITERAL("/"), 0)));
    }
}

struct str_list packages_list_configuration(const char *directory)
{
    struct configuration c = {.directory = bytes_str(directory)};

    if (has_dpkg()) {
        ASK(on_configuration, &c, "dpkg-query", "-W", "-f", "${Conffiles}\n");
        add_files_of_ucf(&c);
    } else {
        ASK(on_configuration, &c, "rpm", "-qac");
    }
    return c.paths;
}

/* ---- the package of a path ---- */

/* "PACKAGE, PACKAGE: /PATH" */
static void on_listed_path(void *listed, const char *line)
{
    const char *end = strstr(line, ": /");

    if (end != NULL && strstr(line, "diversion ") == NULL) {
        (void)json_object_set_new(listed, end + strlen(": "), json_true());
    }
}

void packages_find_paths(const struct str_list *paths, json_t *listed)
{
    static const char *const of_dpkg[] = {"dpkg-query", "-S", NULL};
    static const char *const of_rpm[] = {"rpm", "-qf", "--qf", "[rpm: %{FILENAMES}\n]", NULL};
    _cleanup_free_ const char **argv = NULL;
    size_t n = 0;

    for (const char *const *word = has_dpkg() ? of_dpkg : of_rpm; *word != NULL; word++) {
        LIST_ADD(argv, n) = *word;
    }
    for (size_t i = 0; i < paths->n; i++) {
        LIST_ADD(argv, n) = paths->items[i];
    }
    LIST_ADD(argv, n) = NULL;
    (void)subprocess_run(argv, on_listed_path, listed);
}

/* "PACKAGE, PACKAGE: /PATH" */
static void on_owners(void *owners, const char *line)
{
    const char *end = strstr(line, ": /");

    if (end != NULL && strstr(line, "diversion ") == NULL) {
        _cleanup_free_ char *text = xstrndup(line, (size_t)(end - line));
        _cleanup_str_list_ struct str_list names = str_list_split(text);

        str_list_put_all(owners, &names);
    }
}

/* dpkg knows a file by the path in its package, which may lack the /usr of today's systems. */
static void add_owners(const char *path, struct str_list *owners)
{
    const bool is_in_usr = fnmatch("/usr/*", path, 0) == 0;
    _cleanup_free_ char *twin =
        is_in_usr ? xstrdup(path + strlen("/usr")) : xasprintf("/usr%s", path);

    if (!has_dpkg()) {
        ASK(on_owners, owners, "rpm", "-qf", "--qf", "%{NAME}: /\n", path);
    } else if (fnmatch("/etc/*", path, 0) == 0) {
        ASK(on_owners, owners, "dpkg-query", "-S", path);
    } else {
        ASK(on_owners, owners, "dpkg-query", "-S", path, twin);
    }
}

/* Of the path, or of its nearest parent below /etc. */
static struct str_list list_owners(const char *path)
{
    _cleanup_free_ char *at = xstrdup(path);
    struct str_list owners = {0};

    for (; owners.n == 0 && fnmatch("/etc/*", at, 0) == 0; *strrchr(at, '/') = '\0') {
        add_owners(at, &owners);
    }
    return owners;
}

/* As redis-server and redis-tools are. */
static bool are_of_one_program(const struct str_list *packages)
{
    for (size_t i = 1; i < packages->n; i++) {
        struct bytes first = bytes_str(packages->items[0]), other = bytes_str(packages->items[i]);

        if (!bytes_eq(bytes_cut(&first, '-'), bytes_cut(&other, '-'))) {
            return false;
        }
    }
    return true;
}

static void on_package(void *names, const char *line)
{
    static const char installed[] = "installed ";

    if (strncmp(line, installed, strlen(installed)) == 0) {
        str_list_put(names, line + strlen(installed));
    }
}

static void add_installed(const char *pattern, struct str_list *names)
{
    if (has_dpkg()) {
        ASK(on_package, names, "dpkg-query", "-W", "-f", "${db:Status-Status} ${Package}\n",
            pattern);
    } else {
        ASK(on_package, names, "rpm", "-qa", "--qf", "installed %{NAME}\n", pattern);
    }
}

/* The owner of a directory may have no program, as Red Hat's nginx-filesystem has none. */
static struct str_list list_packages(const struct package_clues *clues)
{
    struct str_list names = {0};

    for (size_t i = 0; i < clues->patterns.n; i++) {
        add_installed(clues->patterns.items[i], &names);
    }
    for (size_t i = 0; i < clues->files.n; i++) {
        add_owners(clues->files.items[i], &names);
    }
    if (names.n > 0) {
        return names;
    }
    names = list_owners(clues->path);
    if (are_of_one_program(&names)) {
        return names;
    }
    str_list_deinit(&names);
    return (struct str_list){0};
}

/* The line also runs on the adopted hosts, where it must upgrade nothing. */
char *packages_install_line(const struct package_clues *clues)
{
    _cleanup_str_list_ struct str_list names = list_packages(clues);
    struct strbuf line = {0};

    if (names.n == 0) {
        return NULL;
    }
    strbuf_append_str(&line,
        has_dpkg() ? "apt-get update && apt-get install -y --no-upgrade"
                   : "dnf install -y --nobest");
    for (size_t i = 0; i < names.n; i++) {
        _cleanup_free_ char *word = shell_word(names.items[i]);

        strbuf_printf(&line, " %s", word);
    }
    return strbuf_take_cstr(&line);
}

static void on_file(void *units, const char *path)
{
    if (fnmatch("/*lib/systemd/system/*[!@].service", path, 0) == 0) {
        str_list_put(units, place_name(path));
    }
}

struct str_list packages_list_units(const char *path)
{
    _cleanup_str_list_ struct str_list owners = list_owners(path);
    struct str_list units = {0};

    if (!are_of_one_program(&owners)) {
        return units;
    }
    for (size_t i = 0; i < owners.n; i++) {
        if (has_dpkg()) {
            ASK(on_file, &units, "dpkg-query", "-L", owners.items[i]);
        } else {
            ASK(on_file, &units, "rpm", "-ql", owners.items[i]);
        }
    }
    return units;
}
