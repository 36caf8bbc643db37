/* SPDX-License-Identifier: Apache-2.0 */
/*
 * strings.cc - defines the one function that the compiler's headers expect in a libstdc++ newer than Debian 12's.
 *
 * The package and the archive run with Debian's, as RocksDB does. Instantiating the whole class would need another.
 */
#include <string>

#if defined(__GLIBCXX__) && _GLIBCXX_RELEASE >= 13 /* Clang may use older headers */
template void std::string::_M_replace_cold(char *, size_type, const char *, size_type, size_type);
#endif
