/* Replaces what would differ between two runs: the clocks, random bytes, the boot id, the size of the
 * machine and the page cache. The broker's log becomes a part of the trace. */
#ifndef PENSTOCK_TESTS_SIM_BROKER_MACHINE_H
#define PENSTOCK_TESTS_SIM_BROKER_MACHINE_H

/* Gives the process random bytes that no earlier life has had. */
void machine_begin(void);
void machine_reboot(void);

#endif
