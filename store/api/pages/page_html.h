/* The status page as a single file. Members serve it, and so does `decree page`. */
#ifndef DECREE_STORE_API_PAGE_HTML_H
#define DECREE_STORE_API_PAGE_HTML_H

#include "bytes.h"

/* Both live as long as the process. */
struct bytes page_html(void);
const char *page_html_policy(void); /* its Content-Security-Policy */

#endif
