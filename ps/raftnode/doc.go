// Package raftnode runs this replica's node of the Raft group: hashicorp/raft with a
// log on disk that detects damage, a transport that finds members which have moved, and
// an election that begins as soon as the leader's process is gone.
//
// It promises that a node votes only with the log that it had. A damaged log is an error
// and is never repaired here, because a node that has lost a part of its log could vote
// for two leaders of one term. The first write that fails ends the node: after a failed
// fsync the disk's content is unknown (Rebello et al., "Can applications recover from
// fsync failures?", 2020).
//
// # Members
//
// Only Raft's configuration says which replicas are members and voters. Members change one at a
// time, so the majorities before and after a change overlap.
//
//   - Another process may have a member's address, so each call names the member and the cluster
//     that it is for (screen.go).
//   - Replicas that return at other addresses look for each other where --peers or their greetings
//     say, and the leader corrects the log (addressbook.go).
//   - A replica without a log takes no part at first (newcomer.go).
//   - The state of a restored backup becomes the first snapshot of a new log (seed.go).
//
// # Timing
//
// When the leader's connections end, leaderwatch.go makes the next voter start an election. If a
// whole host vanishes, Raft's timeout notices.
//
// An idle cluster sends fewer messages, with the same timeouts. Without a job, processes tick every
// 750 ms, and the leader delays Raft calls that say nothing new (rest.go).
package raftnode
