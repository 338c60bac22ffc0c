/* Decree has written these lines itself, so they need no parser for unit files. */
#include "job_unit.h"

#include "file.h"
#include "unit_file.h"

char *job_unit_name(const char *job, const char *kind)
{
    const char *dot = strrchr(job, '.');

    return xasprintf("%s%s", dot != NULL ? dot + 1 : job, kind);
}

bool job_unit_has_timer(const char *job)
{
    _cleanup_free_ char *timer = job_unit_name(job, ".timer");

    return file_exists(UNIT_FILE_DIRECTORY, timer);
}

char *job_unit_find(struct bytes text, const char *start)
{
    while (text.len > 0) {
        const struct bytes line = bytes_cut(&text, '\n');

        if (bytes_starts_with(line, bytes_str(start))) {
            return xstrndup((const char *)line.data + strlen(start), line.len - strlen(start));
        }
    }
    return NULL;
}

char *job_unit_read(const char *unit, const char *start)
{
    _cleanup_free_ char *path = xasprintf(UNIT_FILE_DIRECTORY "%s", unit);
    _cleanup_strbuf_ struct strbuf text = {0};

    (void)file_read(path, UNIT_FILE_BYTES_MAX, &text, NULL);
    return job_unit_find(strbuf_bytes(&text), start);
}

char *job_unit_find_calendar(struct bytes timer)
{
    char *on = job_unit_find(timer, JOB_LINE_ON);

    return on != NULL ? on : job_unit_find(timer, JOB_LINE_CALENDAR);
}

char *job_unit_read_calendar(const char *timer)
{
    char *on = job_unit_read(timer, JOB_LINE_ON);

    return on != NULL ? on : job_unit_read(timer, JOB_LINE_CALENDAR);
}
