/* The names of the syslog priorities, as systemd has them. */
#pragma once

#define LOG_LEVEL_NAMES "emerg", "alert", "crit", "err", "warning", "notice", "info", "debug"
