package ps

import (
	"fmt"
	"time"

	"convoy/ps/raftnode"
)

// survivableFailures returns how many more coordinators may fail before the
// cluster loses its quorum. keepsUp reports whether a voter responds and has
// the log. Other voters cannot help to commit an entry now, so they count as
// failed.
func survivableFailures(members []raftnode.Member, keepsUp func(raftnode.Member) bool) int {
	var voters, working int
	for _, m := range members {
		if m.Voter {
			voters++
			if keepsUp(m) {
				working++
			}
		}
	}
	return max(0, working-(voters/2+1))
}

// describeLag returns the operator's message for a running member that lags
// behind the leader's log, or "" if it keeps up.
func describeLag(m raftnode.Member, lag raftnode.FollowerLag) string {
	duration := lag.Duration.Round(time.Second)
	switch {
	case lag.Duration == 0:
		return ""
	case lag.MissingEntries == 0:
		return fmt.Sprintf("has not answered the leader's Raft calls for %v: check its disk, and the network to %s", duration, m.RaftAddress)
	}
	return fmt.Sprintf("has lagged behind the leader's log for %v, and lacks %d of its entries: if that number does not fall, check its disk, and the network to %s",
		duration, lag.MissingEntries, m.RaftAddress)
}
