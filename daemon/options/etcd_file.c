/* tree_yaml turns the file into paths, and each path becomes a flag of etcd:
 *
 *     data-dir                              --data-dir
 *     peer-transport-security/cert-file     --peer-cert-file
 *     cipher-suites/0, cipher-suites/1      --cipher-suites, with commas
 *
 * An empty value leaves the default. INI knows "name: value" too. So a file counts as etcd's only
 * if no line belongs to INI alone, and if it is valid YAML or has the name of a YAML file. */
#include "etcd_file.h"

#include <errno.h>
#include <fnmatch.h>

#include "etcd_options.h"
#include "ini_file.h"
#include "options_impl.h"
#include "saved_text.h"
#include "tree_yaml.h"

#define DIGITS "0123456789"
#define CLIENT "client-transport-security/"
#define PEER "peer-transport-security/"

/* Go writes a duration as nanoseconds. No valid number of milliseconds has so many digits. */
enum { NANOSECONDS_DIGITS_MIN = 9, DIGITS_BELOW_MS = 6 };

/* ---- the text ---- */

static const char *next_line(const char *line)
{
    line += strcspn(line, "\n");
    return line + (*line == '\n');
}

/* A line with a deeper indentation may continue a value of YAML, as in initial-cluster. */
static bool has_ini_line(const char *text, bool is_named_yaml)
{
    size_t top = SIZE_MAX;

    for (const char *line = text; *line != '\0'; line = next_line(line)) {
        size_t indent = strspn(line, " \t");
        const char *name = line + indent;

        if (strchr("#\n-", *name) != NULL || indent > top) {
            continue;
        }
        top = indent;
        if (name[strcspn(name, "=:\n")] == '=' ||
            (!is_named_yaml && name[strcspn(name, ";#\n")] == ';')) {
            return true;
        }
    }
    return false;
}

/* For messages, since a tree has no lines: finds each name of the path behind the name before. */
static size_t line_of(const char *text, struct bytes path)
{
    const char *found = text;

    while (path.len > 0) {
        struct bytes name = bytes_cut(&path, '/');

        for (const char *line = found; *line != '\0'; line = next_line(line)) {
            const char *word = line + strspn(line, " \t\"'");

            if (bytes_eq(name, bytes_make(word, strcspn(word, " :\"'\n")))) {
                found = line;
                break;
            }
        }
    }
    return saved_text_line(bytes_str(text), (size_t)(found - text));
}

/* ---- paths and values ---- */

static struct bytes without_index(struct bytes path)
{
    const char *text = (const char *)path.data;
    const char *slash = strrchr(text, '/');

    return slash != NULL && slash[1 + strspn(slash + 1, DIGITS)] == '\0'
        ? bytes_make(text, (size_t)(slash - text))
        : path;
}

static char *flag_of(const char *path)
{
    static const char *const prefixes[][2] = {
        {CLIENT "allowed-", "client-cert-allowed-"},
        {CLIENT "crl-", "client-crl-"},
        {CLIENT, ""},
        {PEER "allowed-", "peer-cert-allowed-"},
        {PEER, "peer-"},
        {"socket-options/", "socket-"},
    };

    for (size_t i = 0; i < ARRAY_SIZE(prefixes); i++) {
        if (bytes_starts_with(bytes_str(path), bytes_str(prefixes[i][0]))) {
            return xasprintf("%s%s", prefixes[i][1], path + strlen(prefixes[i][0]));
        }
    }
    return xstrdup(path);
}

/* The value as a flag would have it. NULL leaves the default. */
static char *translate(enum option_id id, const char *value)
{
    size_t digits = strspn(value, DIGITS);

    if (id == OPT_WATCH_PROGRESS_NOTIFY_INTERVAL && value[digits] == '\0') {
        digits -= digits >= NANOSECONDS_DIGITS_MIN ? DIGITS_BELOW_MS : 0;
        return strcmp(value, "0") != 0 ? xstrndup(value, digits) : NULL;
    }
    if (option_rows[id].kind == OPTION_FLAG && tree_yaml_meaning(value) != NULL) {
        return xstrdup(tree_yaml_meaning(value));
    }
    return option_respell(id, value);
}

/* Blocks with | or > leave blanks and line ends around the commas. */
static void append_items(struct strbuf *out, const char *value)
{
    for (const char *c = value; *c != '\0';) {
        size_t blanks = strspn(c, " \n");
        size_t n = MAX(blanks, (size_t)1);

        if (blanks == 0 || (c[blanks] != '\0' && (c == value || c[-1] != ','))) {
            strbuf_append(out, c, n);
        }
        c += n;
    }
}

/* Sets an option from a single value, or from the n items of a list. */
static int set(struct options *o, const struct tree_entry *items, size_t n, const char *origin,
    struct err *reterr)
{
    _cleanup_free_ char *path =
        xstrndup((const char *)items->key.data, without_index(items->key).len);
    _cleanup_free_ char *lower = option_flag_of(path);
    _cleanup_free_ char *flag = flag_of(lower);
    _cleanup_free_ char *translated = NULL;
    _cleanup_strbuf_ struct strbuf value = {0};
    enum option_id id = option_find(flag, strlen(flag));
    bool is_text = id != OPT_END && option_rows[id].kind == OPTION_STRING &&
        strncmp(option_rows[id].hint, "NAME", strlen("NAME")) != 0;

    if (is_text && (n > 1 || strchr((const char *)items->value.data, '\n') != NULL)) {
        return err_set(
            reterr, -EINVAL, "%s: write a single value, in the line of its name", origin);
    }
    for (size_t i = 0; i < n; i++) {
        strbuf_append_str(&value, i > 0 ? "," : "");
        (is_text ? strbuf_append_str : append_items)(&value, (const char *)items[i].value.data);
    }
    if (value.len == 0 || (id == OPT_END && (o->program & FOR_STORE) == 0)) {
        return 0;
    }
    if (id == OPT_END || id == OPT_CONFIG_FILE) {
        int rc = etcd_option_check(flag, strbuf_cstr(&value), origin, reterr);

        if (rc != 0) {
            return MIN(rc, 0);
        }
        return err_set(reterr, -EINVAL,
            "%s: unknown key; check its name and its indentation (decreed --help lists all)",
            origin);
    }
    translated = translate(id, strbuf_cstr(&value));
    return translated != NULL ? option_set(o, id, translated, origin, reterr) : 0;
}

/* ---- the file ---- */

static char *origin_of(const char *path, const char *text, struct bytes key)
{
    return xasprintf(
        "%s:%zu: %.*s", path, line_of(text, key), (int)key.len, (const char *)key.data);
}

/* The tree stays in the order of the file, so the items of a list follow each other. */
static int parse(struct tree *t, const char *path, const char *text, struct err *reterr)
{
    if (strlen(text) > ETCD_FILE_BYTES_MAX) {
        return err_set(reterr, -EINVAL, "%s has more than %d bytes of YAML; shorten it", path,
            ETCD_FILE_BYTES_MAX);
    }
    if (tree_yaml_read(t, bytes_str(text), path, TREE_YAML_EXACT, reterr) < 0) {
        return -EINVAL;
    }
    if (t->n > ETCD_FILE_VALUES_MAX) {
        return err_set(
            reterr, -EINVAL, "%s has more than %d values; shorten it", path, ETCD_FILE_VALUES_MAX);
    }
    for (size_t i = 0; i < t->n; i++) {
        for (size_t j = 0; j < i; j++) {
            if (bytes_eq(t->entries[i].key, t->entries[j].key) &&
                !bytes_eq(t->entries[i].value, t->entries[j].value)) {
                _cleanup_free_ char *origin = origin_of(path, text, t->entries[i].key);

                return err_set(reterr, -EINVAL, "%s is set twice; remove one of the lines", origin);
            }
        }
    }
    return 0;
}

/* Version 0.1.0 read each file as INI, and kept quotes and comments in values. A store may live in
 * such a directory. The reader of INI knows how to keep it. */
static bool names_former_store(const char *path, struct bytes saved)
{
    _cleanup_ini_ struct ini ini;
    int item = ini_init(&ini, path, saved, NULL) == 0 ? ini_next(&ini, NULL) : INI_END;

    for (; item != INI_END; item = ini_next(&ini, NULL)) {
        struct ini_value v;

        if (item == INI_PAIR && ini_value(&ini, &v, NULL) == 0 && ini_names_former_store(&ini, v)) {
            return true;
        }
    }
    return false;
}

int etcd_file_read(struct options *o, const char *path, struct bytes saved, struct err *reterr)
{
    bool is_named_yaml = fnmatch("*.y*ml", basename(path), FNM_CASEFOLD) == 0 ||
        fnmatch("*.json", path, FNM_CASEFOLD) == 0;
    _cleanup_strbuf_ struct strbuf text = {0};
    _cleanup_tree_ struct tree t = {0};
    int rc = saved_text_decode(saved, path, &text, reterr);

    if (rc < 0) {
        return rc;
    }
    /* The command line reads decree.conf too, and --join writes into it. */
    if (strcmp(basename(path), "decree.conf") == 0 || names_former_store(path, saved) ||
        has_ini_line(strbuf_cstr(&text), is_named_yaml)) {
        return ETCD_FILE_IS_INI;
    }
    if (parse(&t, path, strbuf_cstr(&text), is_named_yaml ? reterr : NULL) < 0) {
        return is_named_yaml ? -EINVAL : ETCD_FILE_IS_INI;
    }
    if (!is_named_yaml && t.n > 0 && t.entries[0].key.data[0] == '0') {
        return ETCD_FILE_IS_INI; /* "[section]" is a list in YAML */
    }
    for (size_t i = 0, end = 0; rc == 0 && i < t.n; i = end) {
        struct bytes key = without_index(t.entries[i].key);
        _cleanup_free_ char *origin = origin_of(path, strbuf_cstr(&text), key);

        do {
            end++;
        } while (end < t.n && t.entries[end].key.len > key.len &&
            bytes_eq(key, without_index(t.entries[end].key)));
        rc = set(o, &t.entries[i], end - i, origin, reterr);
    }
    return rc;
}
