package api

import (
	"fmt"
	"strings"
)

const (
	leads = " leads in term "
	after = ", after "
)

// ResumedLogText is the line that the leader writes to the log of a paused or
// failed job when the job returns to the queue. It tells readers of the log that
// an earlier failure was not the job's end.
const ResumedLogText = "resumed: it continues when its turn comes"

// Leads returns the line that a coordinator writes to the job's log when it
// starts to lead the job. before is the previous leader, or "" if unknown. That
// leader's lines are only on its own disk, so this line tells readers of the
// log when they are missing.
func Leads(id string, term uint64, before string) string {
	text := fmt.Sprintf("%s%s%d", id, leads, term)
	if before != "" {
		text += after + before
	}
	return text
}

// Led reports whether a line was written by Leads, and returns the previous
// leader.
func (l *LogLine) Led() (before string, is bool) {
	rest, is := strings.CutPrefix(l.GetText(), l.GetReplica()+leads)
	_, before, _ = strings.Cut(rest, after)
	return before, is
}
