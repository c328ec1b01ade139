/* log_sink: where the daemon's journal() goes: the journal with fields when standard error is
 * connected to it, readable lines on standard error otherwise. It never waits for a reader: what
 * can't be written at once is dropped and counted, and the next message that is taken comes after
 * the count.
 *
 * The messages of LogWrites= come in bursts that no socket or pipe holds. From the first of them on,
 * a message for which there is no room waits in a bounded queue, which a thread empties. The node's
 * own messages have a separate queue, and go first. */
#pragma once

/* Installs the sink for the process. `node` is kept: the node's name, added to every entry of the
 * journal as RAFTKV_NODE=. NULL: no name. */
void log_sink_install(const char *node);
/* The same with the journal's socket at a path; NULL: lines on standard error. */
void log_sink_install_at(const char *node, const char *journal);
