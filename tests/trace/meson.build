# SPDX-License-Identifier: Apache-2.0
# One test per file of raft/. After a change that is meant: run_raft --rewrite FILE, read the diff.
run_raft = executable('run_raft', 'run_raft.c', dependencies: raft_group_dep)
foreach name : [
  'aba-truncate', 'append-commits-what-it-brings', 'append-conflict-backup', 'append-keeps-newer-entries',
  'applied-ahead-of-log', 'apply-in-batches', 'check-quorum-step-down',
  'commit-before-own-disk',
  'conf-after-noop', 'conf-joint', 'conf-joint-both-majorities', 'conf-leader-removed', 'conf-learner', 'conf-new-leader-leaves', 'conf-new-voter-votes', 'conf-one-at-a-time', 'conf-removed-does-not-disturb', 'conf-removed-may-be-needed', 'conf-snapshot', 'conf-truncated', 'conf-unreachable',
  'election-basic', 'election-candidate-follows', 'election-log-up-to-date',
  'election-one-vote-per-term', 'election-split-vote', 'figure-8', 'hung-disk-hand-over', 'hung-disk-step-down',
  'fetch', 'fetch-conflicting-tail', 'fetch-fails',
  'inflight-bound', 'leader-completeness', 'learner', 'lease-ends-with-transfer', 'lease-from-send-tick', 'lease-promise', 'lease-read', 'lease-read-late', 'lost-append-resent', 'noop-before-read',
  'old-term-refused', 'partial-link', 'partial-star', 'persist-in-order', 'pipelining', 'prevote-crossing', 'prevote-does-not-disturb', 'prevote-refused-for-a-longer-log', 'prevote-refused-gives-way',
  'read-at-follower', 'read-at-follower-lost', 'read-partitioned', 'read-round-never-reused', 'single-voter', 'snapshot-agreeing-suffix',
  'repair', 'repair-by-snapshot', 'repair-counts-for-nothing', 'repair-forgotten-tail', 'repair-forgotten-truncation', 'repair-mark-is-durable', 'repair-no-transfer', 'repair-no-vote', 'repair-replaced', 'repair-stale-leader', 'repair-twice', 'repair-two-voters',
  'snapshot-conflicting-suffix', 'snapshot-needed', 'snapshot-twice', 'uncommitted-bound',
  'transfer', 'transfer-forgotten-tail', 'transfer-given-up', 'transfer-lagging',
  'vote-ignored-while-leader-heard', 'vote-persisted-before-reply',
]
  test('raft-' + name, run_raft, args: files('raft' / name + '.txt'), suite: 'trace')
endforeach
