/* The file is read pair by pair, and not as the daemon reads it. A file with a typo must get its
 * line too, since the store founds the cluster as soon as the operator has mended the typo. */
#include "first_options.h"

#include <fnmatch.h>
#include <stdcountof.h>
#include <stdio.h>

#include "conf_file.h"
#include "file.h"
#include "ini_file.h"
#include "joining.h"

/* With each of these lines, the store either founds nothing or cannot have a CA of its own. */
static const struct {
    const char *name, *value_pattern;
} decisions[] = {
    {"secure", "*"},
    {"join", "*"},
    {"role", "agent"},
    {"initial-cluster", "*"},
    {"cert-file", "*"},
    {"peer-cert-file", "*"},
    {"listen-peer-urls", "*http://*"},
    {"initial-advertise-peer-urls", "*http://*"},
};

struct findings {
    bool is_decided;
    bool has_user;
    char *data_dir; /* owned */
};

static bool decides(const struct ini *ini, const char *value)
{
    if (ini_name_is(ini, "auto-tls") || ini_name_is(ini, "peer-auto-tls")) {
        return ini_boolean(value) == 1;
    }
    /* A secured store may have a plain URL beside one with TLS. */
    if (ini_name_is(ini, "listen-client-urls") || ini_name_is(ini, "advertise-client-urls")) {
        return strcasestr(value, "http://") != nullptr && strcasestr(value, "https://") == nullptr;
    }
    for (size_t i = 0; i < countof(decisions); i++) {
        if (ini_name_is(ini, decisions[i].name)) {
            return fnmatch(decisions[i].value_pattern, value, FNM_CASEFOLD) == 0;
        }
    }
    return false;
}

static struct findings examine(const char *path, struct bytes text)
{
    _cleanup_ini_ struct ini ini = {};
    struct findings found = {};
    struct ini_value value;

    (void)ini_init(&ini, path, text, nullptr);
    for (int item; (item = ini_next(&ini, nullptr)) != INI_END;) {
        if (item != INI_PAIR || ini_value(&ini, &value, nullptr) < 0 || value.text[0] == '\0') {
            continue;
        }
        found.is_decided |= decides(&ini, value.text);
        found.has_user |= ini_name_is(&ini, "user");
        if (found.data_dir == nullptr && ini_name_is(&ini, "data-dir")) {
            char *former = ini_former_path(&ini, value);

            found.data_dir = former != nullptr ? former : xstrdup(value.text);
        }
    }
    return found;
}

/* Authentication cannot be switched off again, so an existing store keeps its way. Only its data
 * counts. A guard against founding (founding_guard.h) does not, since the store's error tells the
 * operator to remove that guard, and the new cluster must then have logins. */
static bool has_store(const char *data_dir)
{
    return file_exists(data_dir != nullptr ? data_dir : DATA_DIR_DEFAULT, "wal");
}

static int complete(const char *path, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf text = {};
    _cleanup_free_ char *data_dir = nullptr;
    struct findings found;
    int r = conf_file_read(path, &text, reterr);

    if (r < 0) {
        return r;
    }
    found = examine(path, strbuf_bytes(&text));
    data_dir = found.data_dir;
    if (found.is_decided || has_store(data_dir)) {
        return 0;
    }
    strbuf_append_str(&text, "\n# TLS and authentication, with the cluster's own CA.\n");
    ini_append_pair(&text, "secure", "yes");
    if (!found.has_user) {
        ini_append_pair(&text, "user", "decree");
    }
    r = conf_file_write(path, strbuf_bytes(&text), reterr);
    if (r == 0) {
        (void)printf("%s now has \"secure = yes\", so the new store has TLS and logins.\n", path);
    }
    return r;
}

int first_options_main(const char *path)
{
    _cleanup_err_ struct err e = {};

    if (complete(path, &e) < 0) {
        (void)fprintf(stderr, "decreed: %s. Mend this, and install again\n", e.text);
        return EXIT_FAILURE;
    }
    return 0;
}
