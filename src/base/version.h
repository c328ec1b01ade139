/*
 * version: the version of the programs. Only version.c is recompiled when it changes.
 */
#pragma once

extern const char raftkv_version[];
