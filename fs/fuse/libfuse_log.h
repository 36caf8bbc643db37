/* SPDX-License-Identifier: Apache-2.0 */
/* libfuse_log.h - passes libfuse's messages to our log. */
#pragma once

void libfuse_log_init(void);
/* Its first line, which is the cause if it does not mount; else `otherwise`. */
const char *libfuse_log_cause(const char *otherwise);
