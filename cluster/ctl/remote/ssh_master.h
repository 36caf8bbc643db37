/* SPDX-License-Identifier: Apache-2.0 */
/*
 * ssh_master.h - lets all calls of ssh for one destination share a connection, for as long as this process lives.
 *
 * Firewalls limit the rate of logins: `ufw limit ssh` refuses the sixth in 30 seconds. The first call of ssh leaves a
 * master in the background (ControlMaster in ssh_config(5)). A later call that finds it dead, as after a reboot of the
 * machine, logs in and leaves a new one. The masters end and their sockets go when this process ends, even by SIGKILL.
 * Main thread only.
 */
#pragma once

#include <glib.h>

/* Appends the options for a master of its own; give the same ones to each call for that destination. Appends none if
 * there is no place for a socket. `ssh` is the program, and the same each time. */
void ssh_master_add_options(const char *ssh, GStrvBuilder *options);
