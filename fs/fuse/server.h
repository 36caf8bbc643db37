/* SPDX-License-Identifier: Apache-2.0 */
/*
 * server.h - the serving process, which a holder starts (restart/ipc.h).
 *
 * The first one reaches the cluster, and then has the holder mount. A later one gets the mounted device, and takes
 * over from the saved state.
 */
#pragma once

int server_main(int argc, char **argv); /* returns the exit status */
