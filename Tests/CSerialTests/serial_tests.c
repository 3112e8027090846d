/* Makes a plain `swift test` run one test at a time, as `make test` does with --no-parallel.
 *
 * By default Swift Testing starts all tests at once. Ours block threads of the cooperative pool,
 * start nodes and wait with deadlines. A package cannot pass flags to the runner, so the variable
 * is set before main(). A value from the caller's environment wins. */
#include <stdlib.h>

__attribute__((constructor)) static void run_tests_serially(void) {
    setenv("SWT_EXPERIMENTAL_MAXIMUM_PARALLELIZATION_WIDTH", "1", 0);
}
