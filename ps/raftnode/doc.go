// Package raftnode runs one replica's node of the Raft group. It wraps
// hashicorp/raft with a log on disk that detects corruption, a transport that
// finds members whose addresses have changed, and an election that starts as
// soon as the leader's process exits.
//
// The main type is [Node], which [Open] returns. Start reading at node.go, and
// continue with propose.go (appending commands), leadership.go (learning who
// leads) and members.go (membership changes). offlinelog.go reads and rewrites
// the log of a node that is not running.
//
// # Storage
//
// A node votes only with the complete log that it has written. A corrupt log is
// an error and is never repaired here, because a node that has lost a part of
// its log could vote for two leaders in one term. The first failed write stops
// the node: after a failed fsync the disk's content is unknown (Rebello et al.,
// "Can applications recover from fsync failures?", 2020). log.go, integrity.go
// and snapshots.go have the checks.
//
// Some network shares refuse the fsync of a folder. The node runs on those too,
// although a power cut may then take its newest segment files and snapshots.
// Package coordinator warns about that.
//
// # Members
//
// Only Raft's configuration says which replicas are members and voters. Members
// change one at a time, so the quorums before and after a change overlap.
//
//   - Another process may listen at a member's address, so each RPC names the
//     member and the cluster that it is meant for (rpcfilter.go).
//   - Replicas that restart at other addresses look for each other at the
//     addresses in --peers or in their announcements, and the leader corrects
//     Raft's configuration (addressbook.go).
//   - A replica that starts without a log is a joining replica. It neither
//     votes nor acknowledges entries until that is safe (joining.go,
//     joingate.go).
//   - The state of a restored backup becomes the first snapshot of a new log
//     (seed.go).
//
// # Timing
//
// When the leader's connections close, leaderwatch.go makes the next voter
// start an election. If a whole host vanishes, Raft's election timeout detects
// the failure.
//
// No timeout assumes a fast link: an RPC's deadline follows its bytes
// (deadlines.go). Entries travel in batches of limited size, and the leader
// records how far each follower lags (replication.go).
//
// An idle cluster sends fewer messages, with the same timeouts. Without a job,
// processes tick every 750 ms, and the leader delays AppendEntries RPCs that
// carry nothing new (quiescence.go).
package raftnode
