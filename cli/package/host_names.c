// Linked into the static program: it finds hosts by /etc/hosts and DNS, which are built in. For any other source that
// /etc/nsswitch.conf names, glibc would load the machine's libraries, and those of another version can crash it.
#include <nss.h>

__attribute__((constructor)) static void use_built_in_sources(void) {
    __nss_configure_lookup("hosts", "files dns");
    __nss_configure_lookup("passwd", "files");
}
