/* SPDX-License-Identifier: Apache-2.0 */
/*
 * poison.h - tells AddressSanitizer which parts of an allocation nobody may touch. In other builds
 * ASAN_POISON_MEMORY_REGION(p, n) and ASAN_UNPOISON_MEMORY_REGION(p, n) do nothing.
 */
#pragma once

#if defined(__has_feature)
#if __has_feature(address_sanitizer)
#define POISON_ASAN 1
#endif
#elif defined(__SANITIZE_ADDRESS__)
#define POISON_ASAN 1
#endif
#ifdef POISON_ASAN
#include <sanitizer/asan_interface.h>
#else
#define ASAN_POISON_MEMORY_REGION(p, n)   ((void)(p), (void)(n))
#define ASAN_UNPOISON_MEMORY_REGION(p, n) ((void)(p), (void)(n))
#endif
