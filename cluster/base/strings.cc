/* SPDX-License-Identifier: Apache-2.0 */
/*
 * strings.cc - defines the members of std::string in the program.
 *
 * The compiler's headers expect one of them in a libstdc++ that is newer than Debian 12's. The package and the archive
 * run with Debian's, as RocksDB does.
 */
#include <string>

template class std::basic_string<char>;
