/* Lets a job show that it is not hanging, although it has been running for long. */
#pragma once

/* From now on, progress_report() in the calling thread calls `reported`. */
void progress_listen(void (*reported)(void *data), void *data);
/* Call when a disk operation has completed. */
void progress_report(void);
