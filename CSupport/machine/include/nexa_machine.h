/* What the system says of a machine and of this program, where Swift's Glibc module leaves the calls out. Any thread. */
#ifndef NEXA_MACHINE_H
#define NEXA_MACHINE_H

#include <stddef.h>
#include <stdint.h>

/* `f_type` of the file system on which `path` lies; 0 when the system does not say. */
uint64_t nexa_machine_file_system(const char *path);

/* Whether the system clock is synchronized, by NTP for instance: 1 yes, 0 no, -1 the kernel does not tell. */
int nexa_machine_clock_is_kept(void);

/* The JSON text that the linker put into this program (--package-metadata, a note of the ELF file), without an end mark; NULL:
 * none. */
const char *nexa_machine_package_note(size_t *byte_count);

#endif
