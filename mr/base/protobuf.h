/* SPDX-License-Identifier: Apache-2.0 */
/*
 * protobuf.h - recognizes the wire format of Protocol Buffers. Pure.
 *
 * The format has no magic number. A message of strings has few control characters, and the tag of its first field
 * is a newline, so only its structure tells it from text.
 */
#pragma once

#include "cluster/base/bytes.h"

/* Whether this is one message, or messages that each follow their length. truncated: it is only their beginning.
 * Text can parse by chance, so it must have an unusual control character, and not begin with two printable bytes. */
bool protobuf_detect(struct bytes b, bool truncated);
