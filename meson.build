# SPDX-License-Identifier: Apache-2.0
project('raftfs', 'c', 'cpp',
  version: '0.8.0',
  license: 'Apache-2.0',
  meson_version: '>=1.0',
  default_options: ['warning_level=2', 'buildtype=debugoptimized', 'b_ndebug=false'])

cc = meson.get_compiler('c')
foreach language, standard : {'c': 'gnu23', 'cpp': 'c++23'}
  compiler = meson.get_compiler(language)
  if not compiler.version().version_compare(compiler.get_id() == 'clang' ? '>=22' : '>=16')
    error('raftfs needs GCC 16 or Clang 22, but this is @0@ @1@. man/raftfs-install.8 says where to get one.'.format(
      compiler.get_id(), compiler.version()))
  endif
  # The options c_std and cpp_std of Debian 12's meson do not know these standards.
  add_project_arguments('--std=' + standard, language: language)
endforeach
# With {0}, GCC would otherwise clear only a union's first member, and might send or store what is left in padding.
add_project_arguments(cc.get_supported_arguments('-fzero-init-padding-bits=all'), language: ['c', 'cpp'])
# Debuggers and profilers find a program's symbols by this ID. Unlike Debian's GCC, conda-forge's does not add it.
add_project_link_arguments('-Wl,--build-id', language: ['c', 'cpp'])
add_project_arguments('-D_GNU_SOURCE', '-D_FILE_OFFSET_BITS=64', language: 'c')
# The GLib of the oldest supported system: newer ones neither deprecate its functions nor offer later ones.
add_project_arguments('-DGLIB_VERSION_MIN_REQUIRED=GLIB_VERSION_2_74', '-DGLIB_VERSION_MAX_ALLOWED=GLIB_VERSION_2_74',
  language: 'c')
if cc.sizeof('void *') < 8
  error('raftfs needs a 64-bit system')
endif
add_project_arguments(cc.get_supported_arguments(
  '-Wconversion', '-Wshadow', '-Wcast-align', '-Wstrict-prototypes', '-Wmissing-prototypes',
  '-Wformat=2', '-Wimplicit-fallthrough', '-Wvla', '-Wundef', '-Wpointer-arith',
  '-Wno-missing-field-initializers', '-Wno-unused-parameter'),
  language: 'c')

# For the libraries with C++ files. RocksDB may be built without RTTI, and we derive from its classes.
cpp_options = ['cpp_rtti=false']
cpp_strings = files('cluster/base/strings.cc')

# The include root is the repository root, so every include names its layer.
root = include_directories('.')

threads = dependency('threads')
glib = dependency('glib-2.0', version: '>=2.74')
openssl = dependency('openssl', version: '>=3.0')
libuv = dependency('libuv')
rocksdb = cc.find_library('rocksdb')
fuse = dependency('fuse3', version: '>=3.14')
libmount = dependency('mount')
lz4 = dependency('liblz4')
zstd = dependency('libzstd')
lzma = dependency('liblzma')
gmp = dependency('gmp')
bzip2 = cc.find_library('bz2')
cmocka = dependency('cmocka', required: get_option('auto_features')) # no tests without it
isal = dependency('libisal')
microhttpd = dependency('libmicrohttpd')
gnutls = dependency('gnutls') # what libmicrohttpd speaks TLS with

subdir('cluster')
subdir('fs')
subdir('mr')
subdir('cluster/ctl') # it repairs the files of a damaged backup, and lists jobs
subdir('mr/local')

# The two mains wire everything together, so they come last.
raftfsd = executable('raftfsd', 'cluster/raftfsd/main.c', 'cluster/raftfsd/guest_mounts.c',
  'cluster/raftfsd/guest_moves.c', 'cluster/raftfsd/guest_service.c', 'cluster/raftfsd/guest_settle.c', 'cluster/raftfsd/guest_volume.c',
  'cluster/raftfsd/job_service.c', 'cluster/raftfsd/metrics.c', 'cluster/raftfsd/metrics_detours.c', 'cluster/raftfsd/metrics_readiness.c', 'cluster/raftfsd/local_reader.c',
  'cluster/raftfsd/activity_service.c', 'cluster/raftfsd/start_check.c', 'cluster/raftfsd/web_service.c',
  'cluster/raftfsd/mount_watch.c', 'cluster/raftfsd/quota_report.c', 'cluster/raftfsd/volume_view.c',
  include_directories: root, implicit_include_directories: false,
  dependencies: [host_dep, page_dep, setup_dep, node_dep, kv_dep, store_dep, mr_dep, guest_dep, fs_dep, client_dep, version_dep],
  install: true, install_dir: get_option('sbindir'))
subdir('fs/fuse')

if cmocka.found()
  subdir('tests')
endif
subdir('man')
subdir('cluster/install')
