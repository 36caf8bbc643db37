# SPDX-License-Identifier: Apache-2.0
subdir('lib')
foreach layer : ['base', 'http', 'raft', 'store', 'kv', 'client', 'node', 'setup', 'survey', 'web', 'ctl', 'fs', 'backup', 'mr']
  subdir('unit' / layer)
endforeach
subdir('trace')
subdir('sim')
subdir('chaos')
subdir('course')
subdir('course/real')
subdir('bench')
subdir('fresh')
subdir('fuzz')
