/* Debian fixes a library without changing the version that the library reports. So the versions
 * come from a list of the packages, whose lines look like this:
 *
 *     libssl.so.3 libssl3 openssl=3.0.19-1~deb12u2
 */
#include "bundle.h"

#include "file.h"
#include "fleet_json.h"

#define NOTES "share/doc/decreed/"

char *bundle_date(const char *prefix)
{
    char *date = file_load(prefix, NOTES "date");

    if (date != NULL) {
        date[strspn(date, "0123456789-")] = '\0';
    }
    return date;
}

json_t *bundle_libraries(const char *prefix)
{
    _cleanup_free_ char *lines = file_load(prefix, NOTES "libraries");
    json_t *all = json_object();

    for (char *rest = lines; rest != NULL;) {
        char *version = strrchr(strsep(&rest, "\n"), ' ');
        const char *source = strsep(&version, "=");

        if (version != NULL) {
            (void)json_object_set_new(all, source + 1, text_json(version));
        }
    }
    return all;
}
